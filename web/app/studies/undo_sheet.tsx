// Shows what the last sheet has changed, and undoes it.

import type { UndoReport } from "../api/generated.ts";
import { capitalise, plural } from "../format.ts";
import { api } from "../services.ts";
import { openForm } from "../ui/dialog.tsx";
import { notices } from "../ui/notices.tsx";
import { ChangedValues } from "./attach_dialog.tsx";
import { withQuery } from "./selection.ts";

export async function offerToUndoSheet(space: string): Promise<void> {
  const path = withQuery("/v1/attributes/undo", { space });
  const report = await api.post<UndoReport>(path, { dry_run: true });
  const files = plural(report.files, "file");
  await openForm({
    title: "Undo the last sheet",
    text: [
      `The sheet of ${new Date(report.attached_at).toLocaleString()} has changed ${files}, whose earlier values return.`,
      <ChangedValues key="changes" columns={report.overwritten} />,
      ...report.notes.map((note) => `${capitalise(note)}.`),
    ],
    action: "Undo",
    danger: true,
    send: async () => {
      await api.post(path, { attached_at: report.attached_at });
      notices.show(`The sheet is undone on ${files}.`);
    },
  });
}
