// Downloads a backup, and recovers files that the cluster state does not know.

import { useState } from "preact/hooks";
import type { Recover, RecoveryPage, UnknownMaterial } from "../api/generated.ts";
import { bytes, localDate, localTime, plural } from "../format.ts";
import { saveBlob } from "../live/downloads.ts";
import { nodeName } from "../runs/run_parts.tsx";
import { api } from "../services.ts";
import { type Child, ErrorText } from "../ui/controls.tsx";
import { confirm, openForm, showMessage } from "../ui/dialog.tsx";
import { Section, tableSection } from "../ui/sections.tsx";
import type { TableOptions } from "../ui/table.tsx";
import { ManualLink } from "../ui/manual_link.tsx";

const RECOVERY = "/v1/recovery";

export function BackupPart(): Child {
  return [
    <Section title="Backup" buttons={[["Download a backup", downloadBackup]]}>
      <p>
        A backup has the users, teams, spaces and the list of files, but not the files. Keep it safe: it contains password
        hashes. <ManualLink page="recovery.md">How to restore it</ManualLink>
      </p>
    </Section>,
    <UnknownFiles />,
  ];
}

export async function downloadBackup(): Promise<void> {
  const stream = await api.stream("/v1/cluster/backup", new AbortController().signal);
  const blob = await new Response(stream, { headers: { "Content-Type": "application/octet-stream" } }).blob();
  saveBlob(blob, `microtome-${localDate(Date.now())}.backup`);
}

function UnknownFiles(): Child {
  const [warning, warn] = useState<string>();
  const remove = ({ name, material }: UnknownMaterial) => {
    const send = () => api.post(RECOVERY, { delete: [material] } satisfies Recover);
    return confirm(`Delete ${name}?`, "All its copies are deleted permanently.", "Delete", send);
  };
  const table: TableOptions<UnknownMaterial> = {
    label: "Unknown files",
    source: async (after) => {
      let page: RecoveryPage;
      do {
        page = await api.get<RecoveryPage>(after === undefined ? RECOVERY : `${RECOVERY}?after=${after}`);
        after = page.next;
      } while (page.items.length === 0 && after !== undefined);
      warn(silentWarning(page.silent_nodes ?? []));
      return { items: page.items, ...(after !== undefined && { next_cursor: after }) };
    },
    id: ({ material }) => material,
    columns: [
      ["Name", ({ name }) => name],
      ["Size", ({ size }) => bytes(size)],
      ["Created", (file) => localTime(file.created_at)],
      ["Space", ({ space }) => space],
      ["Notes", ({ recoverable, notes = [] }) => [...(recoverable ? [] : ["Cannot be recovered"]), ...notes].join("; ")],
    ],
    empty: "No unknown files.",
    actions: (file) => [["Delete", () => remove(file)]],
  };
  return tableSection(table, [["Recover all", recover]], [<p>After a restore, the nodes may hold files that are newer than the backup.</p>, <ErrorText text={warning} />]);
}

function silentWarning(nodes: string[]): string | undefined {
  return nodes.length === 0 ? undefined : `The files on ${nodes.map(nodeName).join(", ")} are not included. Try again when these nodes respond.`;
}

async function recover(): Promise<void> {
  const text = ["The files are listed again, and old links to them work."];
  const report = await openForm({ title: "Recover all unknown files?", text, action: "Recover", send: () => recoverAll() });
  if (report) await showMessage("Recovery", ...report);
}

async function recoverAll(): Promise<Child[]> {
  const silent = new Set<string>();
  let [recovered, total] = [0, 0];
  let after: string | undefined;
  do {
    const page = await api.post<RecoveryPage>(RECOVERY, (after === undefined ? {} : { after }) satisfies Recover);
    recovered += page.items.filter(({ recoverable }) => recoverable).length;
    total += page.items.length;
    for (const node of page.silent_nodes ?? []) silent.add(node);
    after = page.next;
  } while (after !== undefined);
  return [
    `${plural(recovered, "file")} recovered.`,
    total > recovered && `${plural(total - recovered, "file")} could not be recovered. The notes in the table say why.`,
    silentWarning([...silent]),
  ];
}
