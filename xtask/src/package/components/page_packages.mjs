// Finds the npm packages in the page, by bundling it in memory. The lock file also has the bundler's own packages, and
// those that libraries only use in Node.js.

import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { resolve } from "node:path";

/** splaytree-ts misspells its licence. */
const CORRECTIONS = { "BDS-3-Clause": "BSD-3-Clause" };

const readJson = (...path) => JSON.parse(readFileSync(resolve(...path), "utf8"));

export async function pagePackages() {
  const root = resolve("web");
  const { build } = await import(createRequire(`${root}/`).resolve("vite"));
  const { output } = await build({ root, logLevel: "error", build: { write: false, minify: false } });
  const modules = output.flatMap((chunk) => chunk.moduleIds ?? []);
  const folders = new Set(modules.flatMap((id) => id.match(/(?:node_modules\/(?:@[^/]+\/)?[^/]+\/)+/) ?? []));
  const locked = readJson(root, "package-lock.json").packages;
  return [...folders].map((folder) => {
    const { name, version, license, author } = readJson(root, folder, "package.json");
    if (version !== locked[folder.slice(0, -1)]?.version) throw new Error(`${name} is out of date: run 'npm ci' in web`);
    return {
      name,
      version,
      purl: `pkg:npm/${name.replace("@", "%40")}@${encodeURIComponent(version)}`,
      licence: CORRECTIONS[license] ?? license,
      authors: author ? [author.name ?? author] : [],
      folder: resolve(root, folder),
    };
  });
}
