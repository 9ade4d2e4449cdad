// Saves what the viewer has made as a download.

import { h } from "../dom.ts";

/** The browser will have started the download by then. */
const KEPT_MS = 60_000;

/** Names the file after the slide. */
export function saveFile(blob: Blob, slideName: string, extension: string): void {
  const href = URL.createObjectURL(blob);
  h("a", { href, download: `${slideName.replace(/\.[a-z]\w{1,5}$/i, "")}.${extension}` }).click();
  setTimeout(() => URL.revokeObjectURL(href), KEPT_MS);
}
