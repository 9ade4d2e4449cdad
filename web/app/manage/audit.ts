// The audit trail, newest first.

import type { Api } from "../api/api.ts";
import type { AuditEntry } from "../api/generated.ts";
import { fetchAll, serverPages } from "../api/paging.ts";
import type { Child } from "../dom.ts";
import { localDate, localTime } from "../format.ts";
import { saveBlob } from "../live/downloads.ts";
import { formatCsv } from "../tables/csv.ts";
import type { TableOptions } from "../tables/table.ts";
import { type Context, tableSection } from "./layout.ts";
import { namesOf } from "./people.ts";

export function auditPart({ api }: Context): Child[] {
  const table: TableOptions<AuditEntry> = {
    label: "Audit trail",
    source: async (cursor) => {
      const page = await serverPages<AuditEntry>(api, "/v1/audit")(cursor);
      const names = await namesOf(api, page.items.flatMap(({ by, object = "" }) => [by, object]));
      const named = (id = ""): string => (names.has(id) ? `${names.get(id)} (${id})` : id);
      return { ...page, items: page.items.map((entry) => ({ ...entry, by: named(entry.by), object: named(entry.object) })) };
    },
    key: ({ sequence }) => String(sequence),
    columns: [
      ["Time", ({ at }) => localTime(at, "medium")],
      ["Who", ({ by }) => by],
      ["Action", ({ act }) => act.replaceAll("_", " ")],
      ["Object", ({ object }) => object],
      ["Details", ({ detail }) => detail],
      ["From", ({ address }) => address],
    ],
    empty: "Nothing has been recorded yet.",
  };
  return [tableSection(table, [["Download as CSV", () => download(api)]])];
}

async function download(api: Api): Promise<void> {
  const fields = ["sequence", "at", "by", "act", "object", "detail", "address"] as const;
  const rows = (await fetchAll<AuditEntry>(api, "/v1/audit")).map((entry) => fields.map((field) => String(entry[field] ?? "")));
  saveBlob(new Blob([formatCsv([fields, ...rows])], { type: "text/csv" }), `audit-${localDate(Date.now())}.csv`);
}
