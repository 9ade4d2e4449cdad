// Writes the uncompressed ZIP64 archive of a slide. It has the same bytes as that of `microtome put`, so the cluster
// recognises a slide that both have sent.

import CRC32 from "crc-32";

export type Member = [path: string, file: Blob];
type Field = [len: number, value: number];

const SLIDE_ZIP = "application/vnd.microtome.slide+zip";
/** Version 4.5, flags for UTF-8 names and for checksums after the data, no compression, midnight of 1980-01-01. */
const COMMON: Field[] = [
  [2, 45],
  [2, 0x808],
  [2, 0],
  [2, 0],
  [2, 0x21],
];
const MADE_ON_UNIX: Field = [2, 0x32d];
const SEE_ZIP64: Field = [4, 0xffffffff];
const FILE_MODE: Field = [4, 0o100644 * 2 ** 16];
const CHUNK_LEN = 4 << 20;

const unfinished = new WeakMap<File, Member[]>();

/** Reads nothing, so the archive has its size but lacks its checksums. Send what `withChecksums` makes of it. */
export function slideZip(name: string, members: Member[], lastModified: number): File {
  const file = new File(layOut(members, []), name, { type: SLIDE_ZIP, lastModified });
  unfinished.set(file, members);
  return file;
}

/** Returns any other file as it is. `onRead` gets the bytes read so far, and may throw to stop. */
export async function withChecksums(file: File, onRead: (len: number) => void): Promise<File> {
  const members = unfinished.get(file);
  if (!members) return file;
  const checksums: number[] = [];
  let readLen = 0;
  for (const [, member] of members) {
    let checksum = 0;
    for (let at = 0; at < member.size; at += CHUNK_LEN) {
      const chunk = new Uint8Array(await member.slice(at, at + CHUNK_LEN).arrayBuffer());
      checksum = CRC32.buf(chunk, checksum);
      readLen += chunk.length;
      onRead(readLen);
    }
    checksums.push(checksum >>> 0);
  }
  return new File(layOut(members, checksums), file.name, { type: file.type, lastModified: file.lastModified });
}

function layOut(members: Member[], checksums: number[]): BlobPart[] {
  const parts: BlobPart[] = [];
  const directory: BlobPart[] = [];
  let at = 0;
  for (const [index, [path, file]] of members.entries()) {
    const name = new TextEncoder().encode(path);
    const checksum: Field = [4, checksums[index] ?? 0];
    const sizes: Field[] = [
      [8, file.size],
      [8, file.size],
    ];
    const header = pack([4, 0x04034b50], ...COMMON, [4, 0], SEE_ZIP64, SEE_ZIP64, [2, name.length], [2, 20]);
    const unknownSizes = pack([2, 1], [2, 16], [16, 0]);
    const descriptor = pack([4, 0x08074b50], checksum, ...sizes);
    parts.push(header, name, unknownSizes, file, descriptor);
    const entry = pack(
      [4, 0x02014b50],
      MADE_ON_UNIX,
      ...COMMON,
      checksum,
      SEE_ZIP64,
      SEE_ZIP64,
      [2, name.length],
      [2, 28],
      [6, 0],
      FILE_MODE,
      SEE_ZIP64,
    );
    directory.push(entry, name, pack([2, 1], [2, 24], ...sizes, [8, at]));
    at += header.length + name.length + unknownSizes.length + file.size + descriptor.length;
  }
  const listing = new Blob(directory);
  const end64 = pack(
    [4, 0x06064b50],
    [8, 44],
    MADE_ON_UNIX,
    [2, 45],
    [8, 0],
    [8, members.length],
    [8, members.length],
    [8, listing.size],
    [8, at],
  );
  const locator = pack([4, 0x07064b50], [4, 0], [8, at + listing.size], [4, 1]);
  const end = pack([4, 0x06054b50], [4, 0], SEE_ZIP64, SEE_ZIP64, SEE_ZIP64, [2, 0]);
  return [...parts, listing, end64, locator, end];
}

/** Little-endian. */
function pack(...fields: Field[]): Uint8Array<ArrayBuffer> {
  return Uint8Array.from(
    fields.flatMap(([length, value]) => Array.from({ length }, (_, at) => Math.floor(value / 256 ** at) % 256)),
  );
}
