// Shows a CSV file as a table, in place of the viewer.

import { problemText } from "../api/problem.ts";
import type { Material } from "../api/types.ts";
import { h, setText } from "../dom.ts";
import { bytes } from "../format.ts";
import type { Downloads } from "../live/downloads.ts";
import { actionButton } from "../tables/action.ts";
import { decodeText, parseCsv, unreadable } from "../tables/csv.ts";
import { valueTable } from "../tables/sortable_table.ts";

const BYTES_MAX = 10e6;

export function isCsv({ name, media_type: type }: Material): boolean {
  return /\.[ct]sv$/i.test(name) || /^text\/(csv|tab-separated-values)\b/i.test(type);
}

export function csvCard(material: Material, downloads: Downloads): HTMLElement {
  const note = h("p", { role: "status" }, "Loading …");
  loadTable(material, downloads).then(
    (table) => note.replaceWith(table),
    (thrown: unknown) => setText(note, problemText(thrown)),
  );
  const download = actionButton(["Download the file", () => downloads.save(material.id)]);
  const head = h("div", { class: "board-head" }, h("h1", {}, material.name), download);
  return h("div", { class: "stack csv-card", "aria-live": "off" }, head, note);
}

async function loadTable({ id, name }: Material, downloads: Downloads): Promise<HTMLElement> {
  const blob = await downloads.read(id, BYTES_MAX);
  if (!blob) throw unreadable(`the file is larger than ${bytes(BYTES_MAX)}`);
  const [header = [], ...rows] = parseCsv(decodeText(new Uint8Array(await blob.arrayBuffer())));
  const length = rows.reduce((most, row) => Math.max(most, row.length), header.length);
  const titles = Array.from({ length }, (_, index) => header[index] || `Column ${index + 1}`);
  return valueTable(name, titles, rows.map((cells, index) => ({ id: String(index), cells })));
}
