// Downloads a backup, and recovers files that the cluster state does not know.

import type { Api } from "../api/api.ts";
import type { Recover, RecoveryPage, UnknownMaterial } from "../api/generated.ts";
import { type Child, h, setText } from "../dom.ts";
import { bytes, localDate, localTime, plural } from "../format.ts";
import { confirm, openForm, showMessage } from "../forms/form_dialog.ts";
import { saveBlob } from "../live/downloads.ts";
import { Table } from "../tables/table.ts";
import { type Context, section } from "./layout.ts";

const RECOVERY = "/v1/recovery";

export function backupPart({ api }: Context): Child[] {
  const about = h(
    "p",
    {},
    "A backup has the users, teams, spaces and the list of files, but not the files. Keep it safe: it contains password hashes. ",
    h("a", { href: "/docs/manual/recovery.md", target: "_blank" }, "How to restore it"),
  );
  return [section("Backup", [["Download a backup", () => downloadBackup(api)]], undefined, about), recoverySection(api)];
}

async function downloadBackup(api: Api): Promise<void> {
  const stream = await api.stream("/v1/cluster/backup", new AbortController().signal);
  const blob = await new Response(stream, { headers: { "Content-Type": "application/octet-stream" } }).blob();
  saveBlob(blob, `microtome-${localDate(Date.now())}.backup`);
}

function recoverySection(api: Api): HTMLElement {
  const warning = h("p", { class: "bad", role: "status" });
  const remove = ({ name, material }: UnknownMaterial) => {
    const send = () => api.post(RECOVERY, { delete: [material] } satisfies Recover);
    return confirm(`Delete ${name}?`, "All its replicas are deleted permanently.", "Delete", send);
  };
  const table = new Table<UnknownMaterial>({
    label: "Unknown files",
    source: async (after) => {
      let page: RecoveryPage;
      do {
        page = await api.get<RecoveryPage>(after === undefined ? RECOVERY : `${RECOVERY}?after=${after}`);
        after = page.next;
      } while (page.items.length === 0 && after !== undefined);
      setText(warning, silentWarning(page.silent_nodes ?? []) ?? "");
      return { items: page.items, ...(after !== undefined && { next_cursor: after }) };
    },
    key: ({ material }) => material,
    columns: [
      ["Name", ({ name }) => name],
      ["Size", ({ size }) => bytes(size)],
      ["Created", (file) => localTime(file.created_at)],
      ["Space", ({ space }) => space],
      ["Notes", ({ recoverable, notes = [] }) => [...(recoverable ? [] : ["Cannot be recovered"]), ...notes].join("; ")],
    ],
    empty: "No unknown files.",
    actions: (file) => [["Delete", () => remove(file)]],
  });
  const about = h("p", {}, "After a restore, the nodes may hold files that are newer than the backup.");
  return section("Unknown files", [["Recover all", () => recover(api)]], () => table.reload([]), about, warning, table.element);
}

function silentWarning(nodes: string[]): string | undefined {
  return nodes.length === 0 ? undefined : `The files on ${nodes.join(", ")} are not included. Try again when these nodes respond.`;
}

async function recover(api: Api): Promise<void> {
  const text = ["The files are listed again, and old links to them work."];
  const report = await openForm({ title: "Recover all unknown files?", text, action: "Recover", send: () => recoverAll(api) });
  if (report) await showMessage("Recovery", ...report);
}

async function recoverAll(api: Api): Promise<Child[]> {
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
