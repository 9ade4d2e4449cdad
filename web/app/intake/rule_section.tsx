// A team's intake rule: set by example, with what it would do shown beforehand.

import { changeCurrent, Edit } from "../api/edits.ts";
import type { IntakeRule, IntakeSource, NameExample, PlannedFiling } from "../api/generated.ts";
import { Problem } from "../api/problem.ts";
import { NEEDS_A_CASE } from "../api/search.ts";
import { changeEach } from "../files/changes.ts";
import { capitalise, dotted, plural } from "../format.ts";
import { api } from "../services.ts";
import { ActionButtons } from "../ui/actions.tsx";
import { type Child, Chip } from "../ui/controls.tsx";
import { openForm } from "../ui/dialog.tsx";
import { checkbox, text } from "../ui/dialog_fields.tsx";
import { useLive, useLoad } from "../ui/hooks.ts";
import { properties, tableSection } from "../ui/sections.tsx";
import { type Column, Table, type TableOptions } from "../ui/table.tsx";
import { fileSlide, readingText } from "./filing.tsx";

const COLUMNS: Column<PlannedFiling>[] = [
  ["Slide", ({ name }) => name],
  ["Case", ({ accession, creates_case: isNew }) => (accession ? dotted(accession, isNew && "new") : <Chip tone="warn" text={NEEDS_A_CASE} />)],
  ["Read", ({ readings, is_filed: stays, doubt }) => dotted(...readings.map(readingText), stays ? `stays: ${doubt}` : doubt)],
];

const SOURCES: Record<IntakeSource, string> = {
  name: "File name",
  folder: "Folder names",
  label: "Barcodes on the label",
  metadata: "Barcodes in the file",
  accession: "DICOM Accession Number",
  container: "DICOM Container Identifier",
  patient: "DICOM Patient ID",
};

export function IntakeRuleSection({ team }: { team: string }): Child {
  const path = `/v1/teams/${team}/intake`;
  const { value: rule } = useLive(() => api.get<IntakeRule>(path), []);
  if (!rule) return null;
  const table: TableOptions<NameExample> = {
    label: "Intake rule",
    source: examplesOf(rule),
    id: (example) => JSON.stringify(example),
    columns: [["Example", ({ text }) => text], ["Accession number", ({ accession }) => accession], ["Part, block, stain", ({ part, block, stain }) => dotted(part, block, stain)]],
    empty: "Give one file name as an example, and slides find their case by themselves.",
    actions: (example) => [["Remove", () => changeRule(path, (now) => withoutExample(now, example))]],
  };
  const hasRule = examplesOf(rule).length + rule.spaces.length > 0;
  const facts = properties({ "Takes slides from": dotted(rule.from_members && "members", rule.from_administrators && "administrators", ...rule.spaces) || "nobody", Ignores: rule.ignored_sources?.map((source) => SOURCES[source]).join(", "), "Tells of complete cases": rule.notify.join(" ") });
  return tableSection(table, [["Add an example", () => addExample(team, rule)], hasRule && ["Senders and recipients", () => editSenders(path, rule)], hasRule && ["Sources", () => editSources(path, rule)]], hasRule && [facts, <FileWaiting team={team} />]);
}

function examplesOf(rule: IntakeRule): NameExample[] {
  return [...rule.examples, ...(rule.barcodes ?? [])];
}

/** The server takes a rule only as a whole, so a change is made to the rule as it is now. */
function changeRule(path: string, change: (now: IntakeRule) => IntakeRule): Promise<unknown> {
  return changeCurrent<IntakeRule>(api, path, (now) => ({ method: "PUT", body: change(now) }));
}

function ruleEdit<Values extends object>(path: string, rule: IntakeRule, valuesOf: (rule: IntakeRule) => Values): Edit<IntakeRule, Values> {
  return new Edit(api, path, valuesOf(rule), valuesOf, (changes, now) => ({ method: "PUT", body: { ...now, ...changes } }));
}

function withoutExample(rule: IntakeRule, example: NameExample): IntakeRule {
  const differs = (other: NameExample): boolean => JSON.stringify(other) !== JSON.stringify(example);
  return { ...rule, examples: rule.examples.filter(differs), barcodes: rule.barcodes?.filter(differs) ?? [] };
}

function editSources(path: string, rule: IntakeRule): Promise<unknown> {
  const edit = ruleEdit(path, rule, (of) => ({ ignored_sources: of.ignored_sources ?? [] }));
  const sources = Object.keys(SOURCES) as IntakeSource[];
  return openForm({
    title: "Sources that count",
    text: ["A source that is turned off neither files a slide nor contradicts another source."],
    fields: Object.fromEntries(sources.map((source) => [source, checkbox(SOURCES[source], !rule.ignored_sources?.includes(source))])),
    action: "Save",
    send: (counts) => edit.save({ ignored_sources: sources.filter((source) => !counts[source]) }),
  });
}

function preview(team: string, rule: IntakeRule): Promise<PlannedFiling[]> {
  return api.post(`/v1/teams/${team}/intake/preview`, rule);
}

function plannedTable(planned: PlannedFiling[]): Child {
  return <Table label="What the rule does" source={planned} id={({ material }) => material} columns={COLUMNS} empty="There are no slides to try it on." />;
}

export function addExample(team: string, rule: IntakeRule, given: Record<string, string | undefined> = {}, sender: Partial<IntakeRule> = {}): Promise<unknown> {
  const pieces = {
    text: text("File name or barcode", { value: given["text"], hint: "Such as S26-01234_A1_HE.svs" }),
    accession: text("Accession number in it", { value: given["accession"], hint: "Such as S26-01234" }),
    ...Object.fromEntries(["part", "block", "stain"].map((piece) => [piece, text(capitalise(piece), { value: given[piece], optional: true })])),
  };
  const isBarcode = checkbox("The number is at fixed places among other characters", false, "As S26-01234 is in S26012340101");
  const addTo = (rule: IntakeRule): IntakeRule => {
    const example = Object.fromEntries(Object.entries(pieces).map(([name, input]) => [name, input.read()])) as unknown as NameExample;
    const added = isBarcode.read() ? { barcodes: [...(rule.barcodes ?? []), { text: example.text, accession: example.accession }] } : { examples: [...rule.examples, example] };
    return { ...rule, ...sender, ...added, ...(examplesOf(rule).length === 0 && { from_members: true }) };
  };
  const read = (): IntakeRule => addTo(rule);
  function Trial(): Child {
    const { last, error } = useLoad(() => (pieces.accession.read() ? preview(team, read()) : undefined), [JSON.stringify(read())]);
    return last ? plannedTable(last) : <p class="muted">{error}</p>;
  }
  const about = (examplesOf(rule).length === 0 || "text" in given) && `Slides that members${rule.from_administrators || sender.from_administrators ? " and administrators" : ""} upload outside a case will go to the team's cases.`;
  const fields = { ...pieces, isBarcode, changed: { element: <Trial />, read } };
  return openForm({ title: "Add an example", text: [about], fields, action: "Save", send: () => changeRule(`/v1/teams/${team}/intake`, addTo) });
}

function editSenders(path: string, rule: IntakeRule): Promise<unknown> {
  const edit = ruleEdit(path, rule, ({ from_members, from_administrators, spaces, notify }) => ({ from_members, from_administrators: from_administrators === true, spaces, notify }));
  return openForm({
    title: "Senders and recipients",
    fields: {
      members: checkbox("Take what members upload outside a case", rule.from_members),
      administrators: checkbox("Take what the cluster's administrators upload outside a case", rule.from_administrators === true, "Without logins, everybody is one"),
      spaces: text("Take the slides of these spaces", { value: rule.spaces.join(", "), optional: true, hint: "Separated by commas. Only an administrator of the cluster adds one" }),
      notify: text("Tell of complete cases", { value: rule.notify.join(" "), optional: true, hint: "Webhooks or mailto: addresses, separated by spaces" }),
    },
    action: "Save",
    send: ({ members, administrators, spaces, notify }) => edit.save({ from_members: members, from_administrators: administrators, spaces: spaces.split(/\s*,\s*/).filter(Boolean), notify: notify.split(/\s+/).filter(Boolean) }),
  });
}

/** The one step that files what arrived before the rule. */
export function FileWaiting({ team }: { team: string }): Child {
  const load = (): Promise<PlannedFiling[]> => api.get<IntakeRule>(`/v1/teams/${team}/intake`).then((rule) => (examplesOf(rule).length + rule.spaces.length > 0 ? preview(team, rule) : []));
  const waiting = useLive(load, []).value?.filter((slide) => slide.accession && !slide.is_filed) ?? [];
  const created = new Set(waiting.filter((slide) => slide.creates_case).map(({ accession }) => accession)).size;
  const title = `${created > 0 ? `Create ${plural(created, "case")} and file` : "File"} ${plural(waiting.length, "slide")}`;
  const slides = waiting.map(({ material: id, name }) => ({ id, name }));
  const apply = async ({ id }: { id: string }): Promise<void> => {
    const done = await api.post<PlannedFiling>(`/v1/teams/${team}/intake/arrivals`, { material: id });
    if (done.doubt) throw new Problem(409, "conflict", "Not filed", done.doubt, "Move it by hand.");
  };
  const send = (): Promise<void> => changeEach(slides, "filed", apply, ({ id }) => changeCurrent(api, `/v1/materials/${id}`, () => fileSlide(team, id, NEEDS_A_CASE)));
  return waiting.length > 0 && <ActionButtons of={[[title, () => openForm({ title, text: [plannedTable(waiting)], action: "File", send })]]} />;
}
