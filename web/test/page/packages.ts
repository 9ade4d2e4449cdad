// Test pipelines, created with the command line.

import { execFileSync, spawnSync } from "node:child_process";
import { appendFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { binary } from "./launcher.ts";

/** Prints a counter until it is stopped. */
const TICKER = `import itertools
import time

import microtome

for step in itertools.count(1):
    print(f"step {step}", flush=True)
    microtome.progress(0.5, f"at step {step}")
    time.sleep(0.1)
`;

const ICON = '<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 8 8"><circle cx="4" cy="4" r="4" fill="teal"/></svg>';

/** Returns a reason to skip tests if this machine cannot run packages. */
export function withoutSandbox(): string | undefined {
  if (spawnSync("bwrap", ["--version"]).status === 0) return undefined;
  const skips = process.env["SKIPPED_TESTS_FILE"];
  if (skips) appendFileSync(skips, "bwrap\tpipelines on the page\n");
  return "the sandbox needs bwrap, which is not installed";
}

/** Packs the template from 'pipelines new' and returns the package's path. */
export function newPackage(folder: string, name: string): string {
  run("pipelines", "new", name, "--folder", join(folder, name));
  writeFileSync(join(folder, name, "icon.svg"), ICON);
  return packed(folder, name);
}

/** Packs a pipeline that runs until it is cancelled. */
export function tickerPackage(folder: string, name: string): string {
  run("pipelines", "new", name, "--folder", join(folder, name));
  const manifest = join(folder, name, "pipeline.toml");
  // Disable splitting, so that there is one log.
  writeFileSync(manifest, readFileSync(manifest, "utf8").replace(/^(split|merge) = .*\n/gm, ""));
  writeFileSync(join(folder, name, "main.py"), TICKER);
  return packed(folder, name);
}

function packed(folder: string, name: string): string {
  const file = join(folder, `${name}.zip`);
  run("pipelines", "pack", join(folder, name), "--output", file);
  return file;
}

function run(...args: string[]): void {
  execFileSync(binary(), args, { stdio: ["ignore", "ignore", "pipe"] });
}
