// Actions on a folder of a space.

import type { ArrivalNotice } from "../api/generated.ts";
import { fetchAll } from "../api/paging.ts";
import { plural } from "../format.ts";
import { api } from "../services.ts";
import { fateText, trashRule } from "../trash/rule.tsx";
import { confirm, openForm } from "../ui/dialog.tsx";
import { text } from "../ui/dialog_fields.tsx";
import { notices } from "../ui/notices.tsx";
import { pathOf } from "../api/upload/file_origins.ts";
import type { Folder } from "../api/upload/file_upload.ts";
import { uploads } from "../upload/uploads.ts";

/** Asks first if a file would replace one of the folder. */
export async function uploadToFolder(folder: Folder, files: File[]): Promise<void> {
  const start = async (): Promise<void> => uploads.add(files, folder);
  const existing = await fetchAll<{ key: string }>(api, `/v1/spaces/${encodeURIComponent(folder.space)}/files?${new URLSearchParams({ prefix: folder.prefix, delimiter: "/" })}`);
  const taken = new Set(existing.map(({ key }) => key.slice(key.lastIndexOf("/") + 1).normalize()));
  const replaced = files.map(pathOf).filter((name) => taken.has(name.normalize()));
  if (replaced.length === 0) return start();
  const fate = fateText("Replaced files", await trashRule(folder.space));
  await confirm(`Replace ${plural(replaced.length, "file")}?`, `This folder already has ${replaced.join(", ")}. ${fate} Their results go with them, unless they are published or held.`, "Replace", start);
}

export function notifyOfFiles({ space, prefix }: Folder): Promise<void> {
  const path = `/v1/spaces/${encodeURIComponent(space)}`;
  return openForm({
    title: "Notify people",
    text: ["They get a message that these files have arrived, with a link to this folder."],
    fields: { recipients: text("Recipients", { hint: "E-mail addresses or webhook URLs, separated by commas" }) },
    action: "Send",
    send: async ({ recipients }) => {
      const notify = recipients.split(/[\s,;]+/).filter(Boolean).map((to) => (to.includes(":") ? to : `mailto:${to}`));
      const files = await fetchAll<{ size: number }>(api, `${path}/files?prefix=${encodeURIComponent(prefix)}`);
      const bytes = files.reduce((sum, { size }) => sum + size, 0);
      await api.post(`${path}/arrivals`, { prefix, notify, files: files.length, bytes } satisfies ArrivalNotice);
      notices.show("The message is being sent.");
    },
  });
}
