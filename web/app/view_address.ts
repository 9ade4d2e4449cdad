// Reads the fragment of a slide's address, which holds its view.

export function readAddress(key: string): string[] {
  return new URLSearchParams(location.hash.slice(1)).getAll(key);
}

/** Which of the file's images the address names. */
export function imageInAddress(): number {
  return Math.max(0, Number.parseInt(readAddress("image")[0] ?? "") || 0);
}

/** An address compares at most so many slides with the open one. */
export const PANES_MAX = 3;
