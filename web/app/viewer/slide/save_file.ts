// Saves a file made in the viewer under the slide's name.

import { saveBlob } from "../../live/downloads.ts";

export function saveFile(blob: Blob, slideName: string, extension: string): void {
  saveBlob(blob, `${slideName.replace(/\.[a-z]\w{1,5}$/i, "")}.${extension}`);
}
