// Stands in for `fflate` in the library that writes workbooks. Its `zip` starts workers from blobs, which the page's policy forbids.

import { type Zippable, zipSync } from "fflate/browser";

export { strToU8, zipSync } from "fflate/browser";

export function zip(files: Zippable, done: (error: null, archive: Uint8Array) => void): void {
  done(null, zipSync(files));
}
