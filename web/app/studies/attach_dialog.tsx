// Shows what a sheet matches, and attaches it.

import { useState } from "preact/hooks";
import type { AttachReport, Findings, OverwrittenColumn } from "../api/generated.ts";
import { importFile } from "../api/json_lines.ts";
import type { Folder } from "../api/upload/file_upload.ts";
import { capitalise, count, percent, plural } from "../format.ts";
import { api } from "../services.ts";
import { Button, type Child, Disclosure, ErrorText } from "../ui/controls.tsx";
import { Dialog, openDialog, useSending } from "../ui/dialog.tsx";
import { Labelled, Select } from "../ui/fields.tsx";
import { reloadAll, useLoad } from "../ui/hooks.ts";
import { notices } from "../ui/notices.tsx";
import { ColumnTable } from "./columns_dialog.tsx";
import { type Query, withQuery } from "./selection.ts";

/** The server's messages name these as options of the command. */
const TITLES: Query = {
  by: "Column with the slides",
  match: "It has",
  attribute: "The slides' attribute",
  lists: "Name for lists",
  sheet: "Sheet",
  header_row: "Header row",
  dates: "Dates",
  decimal: "Decimal sign",
  encoding: "Encoding",
  rows: "Rows: column=value",
  text: "Keep as text",
  omit: "Leave out",
  only: "Attach only",
};
const CHOICES: Record<string, Query> = {
  match: {
    name: "Names",
    start: "Starts of names",
    path: "Whole paths",
    folder: "Folders",
    barcode: "Barcodes",
    attribute: "Values of an attribute",
  },
  dates: { dmy: "Day first (dmy)", mdy: "Month first (mdy)" },
  decimal: { point: "Point", comma: "Comma" },
};
const OVERTAKEN = "Files have changed since this preview, so nothing was attached. Check it again.";
const LISTS = ["text", "omit", "only"];

/** `upload` stores the sheet as a file instead. */
export function offerToAttach(file: File, folder: Folder, upload: () => unknown): Promise<void> {
  return openDialog(({ close }) => <AttachDialog file={file} folder={folder} upload={upload} close={close} />);
}

function AttachDialog({
  file,
  folder,
  upload,
  close,
}: {
  file: File;
  folder: Folder;
  upload: () => unknown;
  close: () => void;
}): Child {
  const [options, setOptions] = useState<Query>({});
  const [done, setDone] = useState(0);
  const [wasOvertaken, setWasOvertaken] = useState(false);
  const post = (how: Query): Promise<AttachReport> =>
    importFile(
      api,
      withQuery("/v1/attributes/import", { ...folder, ...options, ...how, any_key: "true", progress: "true" }),
      file,
      setDone,
    );
  const preview = useLoad(() => post({ dry_run: "true" }), [options]);
  const { isSending, error, send } = useSending();
  const attach = async (): Promise<void> => {
    const hasChanged = effectOf(await post({ dry_run: "true" })) !== effectOf(preview.value);
    setWasOvertaken(hasChanged);
    if (hasChanged) return preview.reload();
    const report = await post({ partial: "true" });
    notices.show(`${file.name} is attached to ${plural(filesOf(report), "file")}.`);
    close();
    await reloadAll();
  };
  const store = (): void => {
    close();
    upload();
  };
  const files = preview.value ? filesOf(preview.value) : 0;
  const footer = (
    <>
      <ErrorText text={error ?? (wasOvertaken ? OVERTAKEN : undefined)} />
      <Button onClick={store} disabled={isSending}>
        Upload as a file
      </Button>
      <Button kind="primary" onClick={() => send(attach)} disabled={isSending || files === 0}>
        {isSending ? `Attaching: ${percent(done)}` : `Attach to ${plural(files, "file")}`}
      </Button>
    </>
  );
  return (
    <Dialog title={`Attach ${file.name}`} kind="attach" close={close} footer={footer}>
      {preview.value && <Report report={preview.value} />}
      {!preview.value && !preview.error && <p role="status">Reading the sheet …</p>}
      <ErrorText text={preview.error && withTitles(preview.error)} />
      <Disclosure title="How to read the sheet" kind="sheet-options" opens={preview.error !== undefined}>
        <div>
          {Object.keys(TITLES).map((name) => (
            <Option
              key={name}
              name={name}
              value={options[name] ?? ""}
              set={(value) => setOptions({ ...options, [name]: value })}
            />
          ))}
        </div>
      </Disclosure>
    </Dialog>
  );
}

function withTitles(message: string): string {
  return message.replace(/--([a-z-]+)/g, (option, name: string) => `“${TITLES[name.replace("-", "_")] ?? option}”`);
}

function effectOf(report: AttachReport | undefined): string {
  return JSON.stringify([report?.changes, report?.overwritten]);
}

function filesOf({ changes }: AttachReport): number {
  return changes.changed + changes.unchanged;
}

function Option({ name, value, set }: { name: string; value: string; set: (value: string) => void }): Child {
  const take = ({ currentTarget }: { currentTarget: { value: string } }): void => set(currentTarget.value.trim());
  let control = (
    <input
      inputMode={name === "header_row" ? "numeric" : "text"}
      placeholder="Find out"
      defaultValue={value}
      onChange={take}
    />
  );
  if (name in CHOICES)
    control = <Select<string> options={{ "": "Find out", ...CHOICES[name] }} value={value} choose={set} />;
  if (LISTS.includes(name))
    control = <textarea rows={2} placeholder="A column on each line" defaultValue={value} onChange={take} />;
  return <Labelled title={TITLES[name] ?? name}>{control}</Labelled>;
}

function keyOf({ match, attribute }: AttachReport): string {
  if (attribute) return `each slide's “${attribute}”`;
  return match === "start" ? "the start of each slide's name" : `each slide's ${match}`;
}

function Report({ report }: { report: AttachReport }): Child {
  const { replaced_values: replaced, removed_values: removed, refused } = report.changes;
  return (
    <>
      <p>{`Row ${report.header_row}${report.sheet && ` of the sheet “${report.sheet}”`} is the header. “${report.by}” has ${keyOf(report)}.`}</p>
      <FindingList title="Rows that match" findings={report.matched} />
      <FindingList title="Rows that match twice, and are left out" findings={report.ambiguous} opens />
      <FindingList title="Rows without a slide" findings={report.unmatched} opens />
      <FindingList title="Slides without a row" findings={report.slides_without_row} />
      <FindingList title="Files that cannot be changed" findings={refused} opens />
      {replaced + removed > 0 && (
        <p>{`Earlier values: ${count(replaced)} are replaced, and ${count(removed)} removed by empty cells.`}</p>
      )}
      <ChangedValues columns={report.overwritten ?? []} />
      {report.notes.map((note) => (
        <p key={note} class="muted">
          {capitalise(withTitles(note))}.
        </p>
      ))}
      {report.descriptions?.length ? (
        <Disclosure title="Types and missing values, which “Types of columns” corrects later" kind="findings" opens>
          <ColumnTable columns={report.descriptions} />
        </Disclosure>
      ) : (
        <p>Columns: {report.columns.join(", ")}</p>
      )}
    </>
  );
}

export function ChangedValues({ columns }: { columns: OverwrittenColumn[] }): Child {
  return columns.map(({ name, replaced, removed, examples }) => (
    <FindingList
      key={name}
      title={`Values of “${name}” that change`}
      findings={{ count: replaced + removed, first: examples }}
      opens
    />
  ));
}

function FindingList({
  title,
  findings,
  opens = false,
}: {
  title: string;
  findings: Findings;
  opens?: boolean;
}): Child {
  if (findings.count === 0) return null;
  return (
    <Disclosure title={`${title}: ${count(findings.count)}`} kind="findings" opens={opens}>
      <textarea
        readOnly
        aria-label={title}
        rows={Math.min(findings.first.length, 6)}
        value={findings.first.join("\n")}
      />
    </Disclosure>
  );
}
