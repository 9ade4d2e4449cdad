// The link to what is on the screen.

import { pagePath } from "../../base_path.ts";
import { api, store } from "../../services.ts";
import { copyText } from "../../ui/notices.tsx";

/** The address of the current view on a coordinator that responds. */
export function workingLink(): string {
  return store.state.originDown ? api.server + pagePath() + location.search + location.hash : location.href;
}

export function copyLink(): void {
  void copyText(workingLink());
}
