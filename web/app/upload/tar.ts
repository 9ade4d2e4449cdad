// Writes a POSIX tar archive. Unlike ZIP it has no checksums of the data, so nothing is read or copied.

const BLOCK_LEN = 512;
/** The size field has 11 octal digits. */
const HEADER_SIZE_MAX = 8 ** 11 - 1;

export function tar(files: [path: string, file: Blob][]): Blob {
  const parts = files.flatMap(([path, file]) => {
    // An extended header holds paths and sizes of any length.
    const extended = new Blob([record("path", path), record("size", String(file.size))]);
    return [...entry("x", extended), ...entry("0", file)];
  });
  return new Blob([...parts, new Uint8Array(2 * BLOCK_LEN)]);
}

/** A record starts with its length, which includes the digits of that length. */
function record(key: string, value: string): string {
  const text = ` ${key}=${value}\n`;
  const len = new Blob([text]).size;
  return `${len + String(len + String(len).length).length}${text}`;
}

function entry(type: string, content: Blob): BlobPart[] {
  const header = new Uint8Array(BLOCK_LEN);
  const write = (at: number, text: string): void => header.set(new TextEncoder().encode(text), at);
  const writeOctal = (at: number, digits: number, value: number): void => write(at, `${value.toString(8).padStart(digits, "0")}\0`);
  write(0, "file");
  writeOctal(100, 7, 0o644);
  writeOctal(108, 7, 0); // Owner.
  writeOctal(116, 7, 0); // Group.
  writeOctal(124, 11, content.size > HEADER_SIZE_MAX ? 0 : content.size);
  writeOctal(136, 11, 0); // Time.
  write(148, `        ${type}`); // The checksum counts as spaces.
  write(257, "ustar\u000000");
  writeOctal(148, 6, header.reduce((sum, byte) => sum + byte, 0));
  return [header, content, new Uint8Array((BLOCK_LEN - (content.size % BLOCK_LEN)) % BLOCK_LEN)];
}
