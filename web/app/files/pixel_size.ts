// Corrects the pixel size of one slide or of many.

import type { AttributeChanges, SelectionPage } from "../api/generated.ts";
import { inputProblem } from "../api/problem.ts";
import { count, plural } from "../format.ts";
import { CORRECTED_PIXEL_SIZE } from "../pixels/corrected_size.ts";
import { api, runs } from "../services.ts";
import { type Query, withQuery } from "../studies/selection.ts";
import { openForm } from "../ui/dialog.tsx";
import { text } from "../ui/dialog_fields.tsx";
import { notices } from "../ui/notices.tsx";

const AT_ONCE = 1_000;

export function correctPixelSize(ids: string[], present?: number): Promise<unknown> {
  const hint = "About 0.25 at 40×, and 0.5 at 20×. Leave it empty for what the file states";
  return openForm({
    title: `Correct the pixel size of ${plural(ids.length, "slide")}`,
    text: [
      "The scale bar, measurements and later analyses follow it, for everybody. Earlier results get a warning. The files stay as they are.",
    ],
    fields: { size: text("Pixel size in µm", { value: String(present ?? ""), optional: true, hint }) },
    action: "Correct",
    send: ({ size }) => store(ids, size.replace(",", ".")),
  });
}

/** All are listed before any is changed, because the filter may be about the size. */
export async function correctSelection(selection: Query): Promise<void> {
  const ids: string[] = [];
  let cursor = "";
  do {
    const path = withQuery("/v1/selection", { ...selection, to_change: "true", limit: String(AT_ONCE), cursor });
    const page = await api.get<SelectionPage>(path);
    ids.push(...page.items.map((row) => row.material.id));
    cursor = page.next_cursor ?? "";
  } while (cursor);
  await correctPixelSize(ids);
}

async function store(ids: string[], size: string): Promise<void> {
  const refused: string[] = [];
  for (let start = 0; start < ids.length; start += AT_ONCE) {
    if (start > 0) notices.show(`${count(start)} of ${count(ids.length)} done …`, "plain", "progress");
    const request = { materials: ids.slice(start, start + AT_ONCE), values: { [CORRECTED_PIXEL_SIZE]: size } };
    refused.push(...(await api.post<AttributeChanges>("/v1/attributes", request)).refused.first);
  }
  await runs.reloadOn(ids);
  notices.hide("progress");
  if (refused[0]) throw inputProblem(`${count(refused.length)} of ${count(ids.length)} not changed`, refused[0], "");
  notices.show(`The pixel size of ${plural(ids.length, "slide")} is set.`, "plain", "progress");
}
