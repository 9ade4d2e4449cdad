// Collects the components' licences and notices, with each text once.

import { readFileSync, readdirSync, statSync } from "node:fs";
import { join, sep } from "node:path";

/** Subfolders count, because crates bring C libraries with licences of their own. */
const NOTICE = /(^|\/)((un)?licen[cs]e|copying|copyright|notice)/i;
const NOT_A_NOTICE = /\.(rs|sh|py|[cm]?js|ts|json|toml|ya?ml)$|(^|\/)(tests?|node_modules)\//;
/** These cover the scripts and tools of XZ Utils, and not its library. */
const NOT_LINKED = /^xz\/COPYING\.L?GPL/;
const RULE = "=".repeat(80);

const read = (path) => readFileSync(path, "utf8").replaceAll("\r", "").trimEnd();

function ownTexts({ folder }) {
  return readdirSync(folder, { recursive: true })
    .map((path) => path.replaceAll(sep, "/"))
    .filter((path) => NOTICE.test(path) && !NOT_A_NOTICE.test(path) && !NOT_LINKED.test(path))
    .sort()
    .map((path) => join(folder, path))
    .filter((path) => statSync(path).isFile())
    .map(read);
}

/** For a component that names its licence but has no file with it. */
function standardText({ purl, licence }, allTexts) {
  // The terms come from the file of another component, without its copyright line.
  const terms = {
    MIT: /^Permission is hereby granted, free of charge[^]*?IN\s+THE\s+SOFTWARE\./m,
    "BSD-3-Clause": /^Redistribution and use[^]{0,700}Neither the name of the copyright holder[^]*?SUCH\s+DAMAGE\./m,
    "CC0-1.0": /^Creative Commons Legal Code\s+CC0 1\.0[^]*/,
    "Apache-2.0": /^\s*Apache License\s+Version 2\.0[^]*?END OF TERMS AND CONDITIONS/,
  };
  const pattern = licence.includes(" AND ") ? undefined : licence.split(" OR ").map((id) => terms[id]).find(Boolean);
  const text = pattern && allTexts.find((text) => pattern.test(text));
  if (!text) throw new Error(`${purl} has no licence file, and there is no standard text for ${licence}`);
  return text.match(pattern)[0];
}

export function licenceTexts(components) {
  const own = new Map(components.map((component) => [component, ownTexts(component)]));
  const allTexts = [read("LICENSE-MIT"), read("LICENSE-APACHE"), ...[...own.values()].flat()];
  const sections = new Map();
  const add = (text, heading) => {
    const key = text.replaceAll(/\s/g, "");
    if (!sections.has(key)) sections.set(key, { text, headings: new Set() });
    sections.get(key).headings.add(heading);
  };
  for (const [component, texts] of own) {
    const heading = `${component.purl} (${component.licence})`;
    for (const text of texts) add(text, heading);
    if (texts.length === 0) {
      const authors = component.authors.join(", ") || `the authors of ${component.name}`;
      add(standardText(component, allTexts), `${heading}, by ${authors}; standard text, as it has no licence file`);
    }
  }
  return [
    "The licences and notices of Microtome's components. Each text follows the components that it belongs to.\n",
    // The IJG's licence asks for this sentence.
    "This software is based in part on the work of the Independent JPEG Group.\n",
    ...[...sections.values()].flatMap(({ text, headings }) => [RULE, ...headings, RULE, "", text, ""]),
  ].join("\n");
}
