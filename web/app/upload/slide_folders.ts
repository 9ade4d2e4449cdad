// Turns the dropped files and folders of a slide into one archive, which is how nodes store it.

import { madeFrom, placeIn } from "../api/upload/file_origins.ts";
import { slideZip } from "../api/upload/zip.ts";

/** A browser keeps a handle for each file. */
const FILES_MAX = 10_000;
const DROPPED_MAX = 100_000;
/** More than the masks in a plate of OME-Zarr have. */
const DEPTH_MAX = 16;
/** Licences, reports and previews stay with their DICOM series. */
const STRAY_FILES_MAX = 20;
const STRAY_LEN_MAX = 16 << 20;
const OTHER_SLIDE = /\.(avs|bif|czi|ndpi|qptiff|scn|svs|svslide|tiff?)$/i;
const ZARR_METADATA = /^(\.z(array|attrs|group|metadata)|zarr\.json)$/;
const DICOM_MAGIC_AT = 128;
const IGNORED = /^(\..*|thumbs\.db|desktop\.ini)$/i;
const MAIN_FILE = /\.(mrxs|vsi|vms|vmu)$/i;
const OME_FILE = /\.(ome\.(tiff?|btf)|companion\.ome)$/i;
/** The names of a slide's other files are looked for in this many bytes at each end of a file. */
const TEXT_LEN_MAX = 4 << 20;
const LARGE_UPLOADS = "uploads.md#put";

type Part = [path: string, file: File];
/** `help` is a page of the manual that tells another way. */
type Warn = (text: string, help?: string) => void;

/** Returns the files to upload: one for each slide, in folders of any depth, and all others. */
export async function packSlides(files: File[], folders: FileSystemDirectoryEntry[], warn: Warn): Promise<File[]> {
  let parts = files.map((file): Part => [file.name, file]);
  for (const folder of folders) {
    try {
      const inside = await filesIn(folder, folder.name, DEPTH_MAX);
      if (inside.length === 0) warn(`The folder ${folder.name} has no files.`);
      parts = parts.concat(inside);
    } catch (error) {
      if (error instanceof RangeError) warn(`${folder.name} has more than ${DROPPED_MAX} files or ${DEPTH_MAX} levels, which is too much for a browser.`, LARGE_UPLOADS);
      else warn(`The folder ${folder.name} cannot be read. Check that it still exists and that you may open its files.`);
    }
  }
  return packFolder(parts, warn);
}

/** Like `packSlides`, for the files or the folder from a file chooser. */
export async function packChosen(files: File[], warn: Warn): Promise<File[]> {
  if (files.length > DROPPED_MAX) {
    warn(`These are more than ${DROPPED_MAX} files, which is too much for a browser.`, LARGE_UPLOADS);
    return [];
  }
  const parts = files.map((file): Part => [file.webkitRelativePath || file.name, file]);
  // In the order of a dropped folder, so that a slide's archive has the same bytes.
  const sortKey = ([path]: Part): { name: string } => ({ name: path.replaceAll("/", "\0") });
  if (files[0]?.webkitRelativePath) parts.sort((first, second) => byName(sortKey(first), sortKey(second)));
  return packFolder(parts.filter(([path]) => path.split("/").slice(1).every(isWanted)), warn);
}

function isWanted(name: string): boolean {
  return !IGNORED.test(name) || ZARR_METADATA.test(name);
}

/** The paths are relative to the folder. */
export async function packFolder(all: Part[], warn: Warn): Promise<File[]> {
  const [dropped, folders] = [[] as File[], new Map<string, Part[]>()];
  for (const [path, file] of all) {
    const [folder = "", inner] = path.split("/");
    if (inner === undefined) dropped.push(file);
    else if (!folders.get(folder)?.push([path, file])) folders.set(folder, [[path, file]]);
  }
  const [files, deeper] = [new Set(dropped), [] as File[][]];
  for (const [folder, parts] of folders) {
    const beside = [`${folder}.mrxs`, folder.replace(/^_(.*)_$/, "$1.vsi")].map((name) => name.toLowerCase());
    const main = dropped.find(({ name }) => MAIN_FILE.test(name) && beside.includes(name.toLowerCase()));
    const name = main?.name ?? (await slideName(folder, parts).catch(() => undefined));
    if (main && files.delete(main)) parts.unshift([main.name, main]);
    if (name && parts.length > FILES_MAX) warn(`${folder} has more than ${FILES_MAX} files, which is too much for a browser.`, LARGE_UPLOADS);
    else if (name) files.add(archive(name, parts, dropped));
    else if (/^_.*_$/.test(folder) && parts.some(([path]) => path.endsWith(".ets"))) warn(`Drop ${folder} together with its .vsi file.`);
    else deeper.push(placeIn(folder, await packFolder(parts.map(([path, file]) => [path.slice(folder.length + 1), file]), warn)));
  }
  // A companion file comes first, because the others of its set do not name each other.
  const mains = dropped.filter(({ name }) => /\.vm[su]$/i.test(name) || OME_FILE.test(name)).sort(byName);
  for (const main of mains.sort((first, second) => Number(/\.ome$/i.test(second.name)) - Number(/\.ome$/i.test(first.name)))) {
    const members = files.has(main) && files.size > 1 ? await namedBy(main, [...files]).catch(() => []) : [];
    if (members.length === 0) continue;
    for (const member of [main, ...members]) files.delete(member);
    files.add(archive(main.name, [main, ...members].map((file) => [file.name, file]), dropped));
  }
  return [...files, ...deeper.flat()];
}

/** Returns the name of the slide if the folder itself is one. */
async function slideName(folder: string, parts: Part[]): Promise<string | undefined> {
  const direct = parts.filter(([path]) => path.split("/").length === 2).map(([, file]) => file);
  if (direct.some(({ name }) => name.toLowerCase() === "slidedat.ini")) return `${folder}.mrxs`;
  if (direct.some(({ name }) => ZARR_METADATA.test(name))) return folder;
  const isOneFolder = direct.length === parts.length || direct.some(({ name }) => name.toUpperCase() === "DICOMDIR");
  return isOneFolder && (await areDicom(parts.map(([, file]) => file))) ? folder : undefined;
}

/** Returns the other files that a VMS, VMU or OME-XML names. */
async function namedBy(main: File, files: File[]): Promise<File[]> {
  const text = await new Blob([main.slice(0, TEXT_LEN_MAX), main.slice(-TEXT_LEN_MAX)]).text();
  const matches = text.matchAll(OME_FILE.test(main.name) ? /FileName="([^"]{1,255})"/g : /^(?:ImageFile[^=\n]*|MapFile|MacroImage|OptimisationFile) *=(.*)$/gm);
  const names = new Set([...matches].map(([, name]) => name?.replaceAll("&amp;", "&").trim().toLowerCase()));
  // A renamed single file names only its former self, which may be another file by now.
  if (names.size === 1 && !/\.ome$/i.test(main.name)) return [];
  return files.filter((file) => file !== main && names.has(file.name.toLowerCase())).sort(byName);
}

function byName(first: { name: string }, second: { name: string }): number {
  return first.name < second.name ? -1 : 1;
}

/** Returns the files in order. Throws a RangeError if there are too many. */
async function filesIn(folder: FileSystemDirectoryEntry, path: string, depth: number): Promise<Part[]> {
  const reader = folder.createReader();
  const entries: FileSystemEntry[] = [];
  for (;;) {
    const batch = await new Promise<FileSystemEntry[]>((resolve, reject) => reader.readEntries(resolve, reject));
    if (batch.length === 0) break;
    if (entries.push(...batch) > DROPPED_MAX) throw new RangeError();
  }
  const parts: Part[] = [];
  for (const entry of entries.filter(({ name }) => isWanted(name)).sort(byName)) {
    const inner = `${path}/${entry.name}`;
    if (entry.isFile) parts.push([inner, await new Promise<File>((resolve, reject) => (entry as FileSystemFileEntry).file(resolve, reject))]);
    else if (depth > 1) parts.push(...(await filesIn(entry as FileSystemDirectoryEntry, inner, depth - 1)));
    else throw new RangeError();
    if (parts.length > DROPPED_MAX) throw new RangeError();
  }
  return parts;
}

async function areDicom(files: File[]): Promise<boolean> {
  let strays = 0;
  for (const file of files) {
    if ((await file.slice(DICOM_MAGIC_AT, DICOM_MAGIC_AT + 4).text()) === "DICM") continue;
    if (++strays > STRAY_FILES_MAX || file.size > STRAY_LEN_MAX || OTHER_SLIDE.test(file.name) || MAIN_FILE.test(file.name)) return false;
  }
  return files.length > strays;
}

/** The time lets an interrupted upload recognise the same files. */
function archive(name: string, parts: Part[], beside: File[]): File {
  const lastModified = Math.max(...parts.map(([, file]) => file.lastModified));
  // A slide often lies beside the ZIP that it was unpacked from.
  const ending = beside.some((file) => file.name === `${name}.zip`) ? "slide.zip" : "zip";
  return madeFrom(parts.map(([path]) => path), slideZip(`${name}.${ending}`, parts, lastModified));
}
