// Searches on the server for the pickers of slides and cases.

import type { Api } from "../api/api.ts";
import type { FoundMaterialPage } from "../api/generated.ts";
import { problemText } from "../api/problem.ts";
import { searchPath } from "../api/search.ts";

export const QUERY_LENGTH_MAX = 255;
export const TYPING_PAUSE_MS = 150;

export function findMaterials(api: Api, kind: "slide" | "other", limit: number, filters: Record<string, string>): Promise<FoundMaterialPage> {
  return api.get(searchPath("materials", { kind, limit, ...filters }));
}

/** Shows only the result of the search that was started last. */
export class LatestSearch {
  private timer: ReturnType<typeof setTimeout> | undefined;

  constructor(private readonly showError: (text: string) => void) {}

  start<T>(load: () => Promise<T>, show: (result: T) => void, delayMs = 0): void {
    clearTimeout(this.timer);
    const timer = setTimeout(() => {
      load().then(
        (result) => timer === this.timer && show(result),
        (thrown: unknown) => timer === this.timer && this.showError(problemText(thrown)),
      );
    }, delayMs);
    this.timer = timer;
  }
}
