// Finds the crates of others that are linked into the program.

import { execFileSync } from "node:child_process";
import { dirname } from "node:path";

function cargo(...words) {
  return execFileSync(process.env.CARGO ?? "cargo", [...words, "--locked"], { encoding: "utf8", maxBuffer: Infinity });
}

export function crates() {
  // Only `tree` resolves features as the build does, and only `metadata` knows the folders.
  const tree = cargo("tree", "--package=microtome", "--edges=normal,no-proc-macro", "--prefix=none", "--color=never");
  const linked = new Set(tree.split("\n").map((line) => line.split(" ", 2).join(" ")));
  const { packages } = JSON.parse(cargo("metadata", "--format-version=1", "--filter-platform=host-tuple"));
  return packages
    .filter(({ name, version, source }) => source && linked.has(`${name} v${version}`))
    .map(({ name, version, license, authors, manifest_path }) => ({
      name,
      version,
      purl: `pkg:cargo/${name}@${encodeURIComponent(version)}`,
      // Old crates separate alternatives with a slash, which is not SPDX.
      licence: license?.replaceAll(/\s*\/\s*/g, " OR "),
      authors,
      folder: dirname(manifest_path),
    }));
}
