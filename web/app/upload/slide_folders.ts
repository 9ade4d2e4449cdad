// Turns the dropped folder of a MIRAX or DICOM slide into one archive, which is how nodes store it.

import { tar } from "./tar.ts";

/** A node's limit for the files in an archive. */
const FILES_MAX = 10_000;
const DICOM_MAGIC_AT = 128;
const IGNORED = /^(\..*|thumbs\.db|desktop\.ini)$/i;

/** Returns the files to upload, and warns about folders that are not slides. */
export async function packSlides(dropped: File[], folders: FileSystemDirectoryEntry[], warn: (text: string) => void): Promise<File[]> {
  const files = new Set(dropped);
  for (const folder of folders) {
    try {
      const parts = await filesIn(folder);
      const paths = parts.map((file): [string, File] => [`${folder.name}/${file.name}`, file]);
      if (parts.some(({ name }) => name.toLowerCase() === "slidedat.ini")) {
        const preview = dropped.find(({ name }) => name.toLowerCase() === `${folder.name}.mrxs`.toLowerCase());
        if (preview && files.delete(preview)) paths.unshift([preview.name, preview]);
        files.add(archive(`${folder.name}.mrxs`, paths));
      } else if (await areDicom(parts)) files.add(archive(folder.name, paths));
      else warn(`${folder.name} is not the folder of a MIRAX or DICOM slide. Drop the files inside instead.`);
    } catch {
      warn(`The folder ${folder.name} cannot be read. Check that it still exists and that you may open its files.`);
    }
  }
  return [...files];
}

/** Returns the files in order, without those of subfolders. Returns none if there are too many for a slide. */
async function filesIn(folder: FileSystemDirectoryEntry): Promise<File[]> {
  const reader = folder.createReader();
  const entries: FileSystemEntry[] = [];
  for (;;) {
    const batch = await new Promise<FileSystemEntry[]>((resolve, reject) => reader.readEntries(resolve, reject));
    if (batch.length === 0) break;
    if (entries.push(...batch) > FILES_MAX) return [];
  }
  const kept = entries.filter((entry): entry is FileSystemFileEntry => entry.isFile && !IGNORED.test(entry.name));
  kept.sort((first, second) => (first.name < second.name ? -1 : 1));
  return Promise.all(kept.map((entry) => new Promise<File>((resolve, reject) => entry.file(resolve, reject))));
}

async function areDicom(files: File[]): Promise<boolean> {
  for (const file of files) if ((await file.slice(DICOM_MAGIC_AT, DICOM_MAGIC_AT + 4).text()) !== "DICM") return false;
  return files.length > 0;
}

/** The time lets an interrupted upload recognise the same files. */
function archive(name: string, paths: [string, File][]): File {
  const lastModified = Math.max(...paths.map(([, file]) => file.lastModified));
  return new File([tar(paths)], `${name}.tar`, { type: "application/x-tar", lastModified });
}
