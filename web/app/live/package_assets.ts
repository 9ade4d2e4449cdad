// Icons and documents of pipelines' packages.

import type { Api } from "../api/api.ts";
import type { Pipeline } from "../api/analysis_types.ts";

/** Media types of icons, by file extension. */
const ICONS: Record<string, string> = { svg: "image/svg+xml", png: "image/png", jpg: "image/jpeg", jpeg: "image/jpeg" };
const TIMEOUT_MS = 120_000;

export class PackageAssets {
  /** Object URLs of icons, by pipeline id. */
  private readonly icons = new Map<string, Promise<string>>();

  constructor(private readonly api: Api) {}

  /** Returns a URL for use in an `img`, where an SVG cannot run scripts. */
  async icon({ id, manifest }: Pipeline): Promise<string | undefined> {
    const path = manifest?.icon;
    const type = ICONS[path?.split(".").pop()?.toLowerCase() ?? ""];
    if (path === undefined || type === undefined) return undefined;
    let icon = this.icons.get(id);
    if (icon === undefined) {
      icon = this.read(id, path).then((blob) => URL.createObjectURL(new Blob([blob], { type })));
      this.icons.set(id, icon);
      icon.catch(() => this.icons.delete(id));
    }
    return icon;
  }

  /** A file that the package's manifest names as its icon or as one of its documents. */
  async read(id: string, path: string): Promise<Blob> {
    const encoded = path.split("/").map(encodeURIComponent).join("/");
    const stream = await this.api.stream(`/v1/pipelines/${id}/documents/${encoded}`, AbortSignal.timeout(TIMEOUT_MS));
    return new Response(stream).blob();
  }
}
