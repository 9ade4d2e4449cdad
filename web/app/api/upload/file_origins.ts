// What a File does not say about itself: where it lay in a dropped folder, and what a slide's archive was made from.

/** The header with an upload's metadata takes 8 KiB, in base64. */
const PARTS_LEN_MAX = 4_000;

const folders = new WeakMap<File, string>();
const parts = new WeakMap<File, string>();

/** Call it for the innermost folder first. */
export function placeIn(folder: string, files: File[]): File[] {
  for (const file of files) folders.set(file, `${folder}/${folders.get(file) ?? ""}`);
  return files;
}

export function pathOf(file: File): string {
  return (folders.get(file) ?? "") + file.name;
}

export function madeFrom(paths: string[], archive: File): File {
  const tops = [...new Set(paths.map((path) => path.split("/")[0]))].join("\n");
  if (new Blob([tops]).size <= PARTS_LEN_MAX) parts.set(archive, tops);
  return archive;
}

/** Returns the tus metadata for a file's place. A file from a subfolder replaces no other, because nobody was asked. */
export function placeMetadata(file: File, to?: { space: string; prefix: string }): Record<string, string> {
  const path = (to?.prefix ?? "") + pathOf(file);
  const derived = folders.has(file) ? { microtome_path: path } : undefined;
  if (!to) return derived ?? {};
  const tops = parts.get(file);
  return { space: to.space, ...(derived ?? { key: path }), ...(tops && { microtome_parts: tops }) };
}
