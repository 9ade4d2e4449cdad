// Writes the CycloneDX list and the licences. They have no date, so that the same source gives the same files.

import { writeFileSync } from "node:fs";
import { crates } from "./crates.mjs";
import { licenceTexts } from "./licence_texts.mjs";
import { pagePackages } from "./page_packages.mjs";

function library({ name, version, purl, licence }) {
  if (typeof licence !== "string") throw new Error(`${purl} names no licence`);
  return { type: "library", "bom-ref": purl, name, version, purl, licenses: [{ expression: licence }] };
}

const [version, expression, listFile, licencesFile] = process.argv.slice(2);
const components = [...crates(), ...(await pagePackages())].sort((a, b) => (a.purl < b.purl ? -1 : 1));
const list = {
  bomFormat: "CycloneDX",
  specVersion: "1.5",
  version: 1,
  metadata: { component: { type: "application", name: "microtome", version, licenses: [{ expression }] } },
  components: components.map(library),
};
writeFileSync(listFile, `${JSON.stringify(list, null, 2)}\n`);
writeFileSync(licencesFile, licenceTexts(components));
