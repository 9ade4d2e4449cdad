// Shows a CSV file as a table, in place of the viewer.

import type { Material } from "../api/types.ts";
import { bytes } from "../format.ts";
import { downloads } from "../services.ts";
import { ActionButton, Pending } from "../ui/actions.tsx";
import type { Child } from "../ui/controls.tsx";
import { useLoad } from "../ui/hooks.ts";
import { type ValueRow, ValueTable } from "../ui/sortable_table.tsx";

const BYTES_MAX = 10e6;

export function isCsv({ name, media_type: type }: Material): boolean {
  return /\.[ct]sv$/i.test(name) || /^text\/(csv|tab-separated-values)\b/i.test(type);
}

export function CsvCard({ material: { id, name } }: { material: Material }): Child {
  const loaded = useLoad(() => loadTable(id), [id]);
  return (
    <div class="stack csv-card" aria-live="off">
      <div class="board-head"><h1>{name}</h1><ActionButton label="Download the file" run={() => downloads.save(id)} /></div>
      {loaded.value ? <ValueTable label={name} {...loaded.value} /> : <Pending of={loaded} />}
    </div>
  );
}

async function loadTable(id: string): Promise<{ titles: string[]; rows: ValueRow[] }> {
  const { decodeText, parseCsv, unreadable } = await import("../ui/csv.ts");
  const blob = await downloads.read(id, BYTES_MAX);
  if (!blob) throw unreadable(`the file is larger than ${bytes(BYTES_MAX)}`);
  const [header = [], ...rows] = parseCsv(decodeText(new Uint8Array(await blob.arrayBuffer())));
  const length = rows.reduce((most, row) => Math.max(most, row.length), header.length);
  return { titles: Array.from({ length }, (_, at) => header[at] || `Column ${at + 1}`), rows: rows.map((cells, at) => ({ id: String(at), cells })) };
}
