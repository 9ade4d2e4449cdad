// Holds the page to the order of layers in web/README.md.

import assert from "node:assert/strict";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path/posix";
import { test } from "node:test";
import { fileURLToPath } from "node:url";

/** The test runs from its compiled copy in node_modules. */
const WEB = fileURLToPath(import.meta.url).replace(/node_modules\/\.cache\/.*/, "");
const APP = join(WEB, "app");

const section = readFileSync(join(WEB, "README.md"), "utf8").split("## The layers")[1]?.split("\n## ")[0] ?? "";
const layers = [...section.matchAll(/^\| `([^`]+)` \|/gm)].map(([, layer = ""]) => layer);
const files = readdirSync(APP, { recursive: true, encoding: "utf8" }).filter((file) => /\.(tsx?|css)$/.test(file));
const imports = new Map(files.map((file) => [file, importsOf(file, readFileSync(join(APP, file), "utf8"))]));

function importsOf(file: string, source: string): string[] {
  const found = source.matchAll(/\b(?:from|import)\s*\(?\s*["'`](\.[^"'`]+)["'`]/g);
  return [...found].map(([, path = ""]) => join(dirname(file), path));
}

/** The index of the row that names the file, or else its nearest folder. -1 if there is none. */
function rowOf(path: string): number {
  return path === "." || layers.includes(path) ? layers.indexOf(path) : rowOf(dirname(path));
}

test("imports of every kind are found", () => {
  const source = `
    import { a } from "./a.ts";
    import type {
      B,
    } from "../b.ts";
    export * from "./c.ts";
    import "./d.css";
    const e = await import("./e.ts");
    import { f } from "preact";`;
  assert.deepEqual(importsOf("x/y.ts", source), ["x/a.ts", "b.ts", "x/c.ts", "x/d.css", "x/e.ts"]);
});

test("each file has a row, and each row has files", () => {
  const withoutRow = files.filter((file) => rowOf(file) < 0);
  assert.deepEqual(withoutRow, [], "add a row to web/README.md");
  assert.deepEqual(new Set(files.map((file) => layers[rowOf(file)])), new Set(layers));
});

test("no file imports from a later row", () => {
  const wrong: string[] = [];
  for (const [file, targets] of imports) {
    for (const target of targets) {
      assert.ok(existsSync(join(APP, target)), `${file} must name ${target} with its ending`);
      if (rowOf(target) > rowOf(file)) wrong.push(`${file} imports ${target}`);
    }
  }
  assert.deepEqual(wrong, [], "see the layers in web/README.md");
});

test("no files import each other in a circle", () => {
  const checked = new Set<string>();
  const visit = (file: string, way: string[]): void => {
    if (way.includes(file)) assert.fail([...way.slice(way.indexOf(file)), file].join(" → "));
    if (checked.has(file)) return;
    for (const target of imports.get(file) ?? []) visit(target, [...way, file]);
    checked.add(file);
  };
  for (const file of files) visit(file, []);
});
