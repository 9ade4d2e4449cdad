// The audit trail, newest first, with filters and exports.

import type { Api } from "../api/api.ts";
import type { AuditEntry } from "../api/generated.ts";
import { serverPages } from "../api/paging.ts";
import { type Child, h } from "../dom.ts";
import { localDate, localTime } from "../format.ts";
import { filterRow, searchInput } from "../library/filters.ts";
import { saveBlob } from "../live/downloads.ts";
import type { Actions } from "../tables/action.ts";
import { Table } from "../tables/table.ts";
import { type Context, section } from "./layout.ts";

const MATERIAL_VERBS = ["view", "download", "analyse", "annotate", "create", "delete", "expire", "archive", "hold", "release"];
const COMMON_ACTIONS = [...MATERIAL_VERBS.map((verb) => `${verb} material`), "view label", "publish result", "create share"];

export function auditPart({ api }: Context): Child[] {
  const filters = createFilters(() => void table.reload([]));
  const table = new Table<AuditEntry>({
    label: "Audit trail",
    source: (cursor) => serverPages<AuditEntry>(api, `/v1/audit${filters.query()}`)(cursor),
    key: ({ sequence }) => String(sequence),
    columns: [
      ["Time", ({ at }) => localTime(at, "medium")],
      ["Who", ({ by, by_name: name }) => withName(by, name)],
      ["Action", ({ act }) => act.replaceAll("_", " ")],
      ["Object", ({ object = "", object_name: name }) => withName(object, name)],
      ["Case", ({ case_name: name }) => name],
      ["Details", ({ detail }) => detail],
      ["From", ({ address }) => address],
    ],
    empty: "No entry matches.",
  });
  const exports: Actions = [
    ["Download as CSV", () => download(api, "csv", filters.query())],
    ["Download as JSON lines", () => download(api, "jsonl", filters.query())],
  ];
  return [section("Audit trail", exports, undefined, filters.element, table.element)];
}

function withName(id: string, name: string | undefined): string {
  return name ? `${name} (${id})` : id;
}

function createFilters(onchange: () => void): { element: HTMLElement; query: () => string } {
  const [user, object] = [searchInput("Name or id", onchange), searchInput("File name or id", onchange)];
  const [caseName, action] = [searchInput("Case number or id", onchange), searchInput("view material", onchange)];
  const [from, to] = [h("input", { type: "date", onchange }), h("input", { type: "date", onchange })];
  const element = filterRow({ User: user, "File or other object": object, Case: caseName, Action: action, "First day": from, "Last day": to });
  element.append(h("datalist", { id: "audit-actions" }, ...COMMON_ACTIONS.map((value) => h("option", { value }))));
  action.setAttribute("list", "audit-actions");
  const query = (): string => {
    const values = {
      user: user.value.trim(),
      object: object.value.trim(),
      case: caseName.value.trim(),
      action: action.value.trim().replaceAll(" ", "_"),
      from: new Date(`${from.value}T00:00`).toJSON(),
      before: new Date(`${to.value}T24:00`).toJSON(),
    };
    const parameters = String(new URLSearchParams(Object.entries(values).filter(([, value]) => value)));
    return parameters && `?${parameters}`;
  };
  return { element, query };
}

async function download(api: Api, format: "csv" | "jsonl", query: string): Promise<void> {
  const stream = await api.stream(`/v1/audit/exports/${format}${query}`, new AbortController().signal);
  saveBlob(await new Response(stream).blob(), `audit-${localDate(Date.now())}.${format}`);
}
