// The address of a folder in a space.

import { decodeSegment } from "../router.ts";
import type { Folder } from "../api/upload/file_upload.ts";

/** Parses the part after `/spaces/` in a path such as `/spaces/lab/2026/`. */
export function parseFolderPath(item: string): Folder | undefined {
  const [space = "", ...folders] = item.split("/").map(decodeSegment);
  return space === "" ? undefined : { space, prefix: folders.join("/") };
}

export function folderPath(space: string, prefix = ""): string {
  return `/spaces/${[space, ...prefix.split("/")].map(encodeURIComponent).join("/")}`;
}
