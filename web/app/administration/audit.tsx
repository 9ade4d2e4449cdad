// The audit log, newest first, with filters and exports.

import { useState } from "preact/hooks";
import type { AuditEntry } from "../api/generated.ts";
import { serverPages } from "../api/paging.ts";
import { dayPeriod } from "../api/search.ts";
import type { Page } from "../api/types.ts";
import { nameOfLogin } from "../people/colleagues.ts";
import { dotted, localDate, localTime } from "../format.ts";
import { saveBlob } from "../live/downloads.ts";
import { parameter } from "../router.ts";
import { api } from "../services.ts";
import type { Actions } from "../ui/actions.tsx";
import { type Child, ErrorText } from "../ui/controls.tsx";
import { DayFilter, TextFilter } from "../ui/filters.tsx";
import { Section } from "../ui/sections.tsx";
import { Table, type TableOptions } from "../ui/table.tsx";

type Remarks = { unknown?: string[]; left_out?: string[] };

const MATERIAL_VERBS = ["view", "download", "analyse", "annotate", "create", "delete", "expire", "archive", "hold", "release"];
const COMMON_ACTIONS = [...MATERIAL_VERBS.map((verb) => `${verb} file`), "view label", "read table", "read annotations", "refuse login", "publish result", "create share"];

export function AuditPart(): Child {
  const query = filterQuery();
  // By query, because the answer to an earlier filter may come last.
  const [remarks, setRemarks] = useState<Record<string, Remarks>>({});
  const source = async (cursor?: string) => {
    const page: Page<AuditEntry> & Remarks = await serverPages<AuditEntry>(api, `/v1/audit${query}`)(cursor);
    setRemarks((all) => ({ ...all, [query]: { unknown: page.unknown ?? [], left_out: page.left_out ?? [] } }));
    return page;
  };
  const { unknown = [], left_out: leftOut = [] } = remarks[query] ?? {};
  const table: TableOptions<AuditEntry> = {
    label: "Audit log",
    source,
    id: ({ sequence }) => String(sequence),
    columns: [
      ["Time", ({ at }) => localTime(at, "medium")],
      ["Who", ({ by, by_name: name }) => withName(by, name && dotted(nameOfLogin(name) !== name && nameOfLogin(name), name))],
      ["Action", ({ act }) => actionInWords(act)],
      ["Object", ({ object = "", object_name: name }) => withName(object, name)],
      ["Case", ({ case_name: name }) => name],
      ["Details", ({ detail }) => detail],
      ["From", ({ address }) => address],
    ],
    empty: unknown.length > 0 ? `Check the filters: ${unknown.map(withActionsInWords).join("; ")}.` : "No entry matches.",
  };
  const exports: Actions = [
    ["Download as CSV", () => download("csv", query)],
    ["Download as JSON lines", () => download("jsonl", query)],
  ];
  return (
    <Section title="Audit log" buttons={exports}>
      <div class="library-filters">
        <TextFilter title="User" name="user" placeholder="Name or id" />
        <TextFilter title="File or other object" name="object" placeholder="Whole file name or id" />
        <TextFilter title="Case" name="case" placeholder="Case number or id" />
        <TextFilter title="Action" name="action" placeholder="view file" list="audit-actions" />
        <DayFilter title="First day" name="from" />
        <DayFilter title="Last day" name="to" />
        <datalist id="audit-actions">{COMMON_ACTIONS.map((action) => <option value={action} />)}</datalist>
      </div>
      <ErrorText text={leftOut.length > 0 ? `Take care: ${leftOut.join("; ")}.` : undefined} />
      <Table key={query} {...table} />
    </Section>
  );
}

function actionInWords(action: string): string {
  return action.replaceAll("_", " ").replace("file material", "file slide").replace("material", "file");
}

function withActionsInWords(remark: string): string {
  return remark.includes("knows no action") ? remark.replace(/\w+_\w+/g, actionInWords) : remark;
}

function withName(id: string, name: string | undefined): Child {
  return <span title={id}>{name ?? id}</span>;
}

function filterQuery(): string {
  const values = {
    ...Object.fromEntries(["user", "object", "case"].map((name) => [name, parameter(name).trim()])),
    action: parameter("action").trim().toLowerCase().replace(/(?<!audit) (file|slide$)/, " material").replaceAll(" ", "_"),
    from: dayPeriod(parameter("from")).from ?? "",
    before: dayPeriod(parameter("to")).before ?? "",
  };
  return `?${new URLSearchParams(Object.entries(values).filter(([, value]) => value))}`;
}

async function download(format: "csv" | "jsonl", query: string): Promise<void> {
  const stream = await api.stream(`/v1/audit/exports/${format}${query}`, new AbortController().signal);
  saveBlob(await new Response(stream).blob(), `audit-${localDate(Date.now())}.${format}`);
}
