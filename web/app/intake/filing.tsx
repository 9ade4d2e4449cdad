// Files slides by hand, and asks first if their names or barcodes say otherwise.

import type { Write } from "../api/edits.ts";
import type { Case, LookupMatch, Mismatch, NumberReading, NumberSource, ScanDefect, SlideIntake } from "../api/generated.ts";
import { findCases } from "../api/search.ts";
import type { Material } from "../api/types.ts";
import { moveEach } from "../files/changes.ts";
import { capitalise, plural } from "../format.ts";
import { api } from "../services.ts";
import { type Action, ActionButtons } from "../ui/actions.tsx";
import { type Child, Chip } from "../ui/controls.tsx";
import { openForm } from "../ui/dialog.tsx";
import { text } from "../ui/dialog_fields.tsx";
import { caseName, namesHidden } from "../ui/privacy.ts";

export const NUMBER_SOURCES: Record<NumberSource, string> = { dicom: "DICOM attributes", metadata: "barcode in the file", label: "barcode on the label", name: "file or folder name" };
/** The server's limit. */
const ASKED_MAX = 1_000;

export function readingText({ accession, part = "", block = "", stain, source }: NumberReading): string {
  return `${[accession, part + block, stain].filter(Boolean).join(" ")} (${NUMBER_SOURCES[source]})`;
}

export function fileSlide(team: string, material: string, accession: string): Write {
  return { method: "POST", path: `/v1/teams/${team}/intake/filings`, body: { material, accession } };
}

async function confirmAgainst(found: Mismatch[], here: string, verb: "Upload" | "Move"): Promise<boolean> {
  const lines = found.map(({ name, reading }) => !namesHidden.value && `${name}: ${readingText(reading)}`);
  const text = [`${plural(found.length, "file names", "files name")} another case than ${here}. Each stays marked there.`, ...lines];
  return found.length === 0 || (await openForm({ title: "Is this the right patient?", text, action: `${verb} to ${here} anyway`, danger: true, send: async () => true })) === true;
}

/** Resolves to the mismatches that the user has accepted, or to undefined if the files are to stay out of the case. */
export async function confirmCase(id: string, kind: "names" | "materials", files: string[]): Promise<Mismatch[] | undefined> {
  const found: Mismatch[] = [];
  for (let at = 0; at < files.length; at += ASKED_MAX) found.push(...(await api.post<Mismatch[]>(`/v1/cases/${id}/mismatches`, { [kind]: files.slice(at, at + ASKED_MAX) })));
  if (found.length === 0) return [];
  const isConfirmed = await confirmAgainst(found, caseName(await api.get<Case>(`/v1/cases/${id}`)), kind === "names" ? "Upload" : "Move");
  return isConfirmed ? found : undefined;
}

function plain(number: string): string {
  return number.toUpperCase().replace(/[^\p{L}\p{N}]+/gu, "");
}

/** The numbers that a slide's sources give, as buttons. */
export function Candidates({ material, intake: { readings, doubt, folder }, of }: { material: Material; intake: SlideIntake; of: Case }): Child {
  const file = async (number: string): Promise<void> => {
    // Only the server knows the patient of a case that exists.
    const [match, ...further] = await api.get<LookupMatch[]>(`/v1/lookup?${new URLSearchParams({ accession: number })}`);
    const others = readings.filter(({ accession }) => plain(accession) !== plain(number)).map((reading) => ({ name: material.name, reading }));
    const isConfirmed = match && further.length === 0 ? confirmCase(match.case, "materials", [material.id]) : confirmAgainst(others.slice(0, 1), namesHidden.value ? "this one" : number, "Move");
    if (!(await isConfirmed)) return;
    await moveEach([material], `moved to ${number}`, ({ id }) => fileSlide(of.team, id, number), ({ id }) => fileSlide(of.team, id, of.name));
  };
  const fields = { number: text("Case number", { hint: "A missing case is created", suggest: async (q) => (await findCases(api, { q, limit: 10 })).items.map((found) => [found.case.name, found.case.description ?? ""]) }) };
  const other = (): Promise<unknown> => openForm({ title: `Move ${material.name}`, fields, action: "Move", send: ({ number }) => file(number) });
  return (
    <div>
      {doubt && <p class="muted">{capitalise(doubt)}.{folder && ` It came in the folder ${folder}.`}</p>}
      <ActionButtons kind="action-list candidates" subject={material.name} of={[...readings.map((reading): Action => [readingText(reading), () => file(reading.accession)]), ["Another case …", other]]} />
    </div>
  );
}

/** The first defect, and how many others there are: "Scan: cut off +1". */
function scanText(defects: ScanDefect[]): string {
  const [first = "look at this", ...others] = new Set(defects.map(({ kind, exact_kind: exact }) => (exact ?? kind).replaceAll("_", " ")));
  return others.length > 0 ? `Scan: ${first} +${others.length}` : `Scan: ${first}`;
}

export function IntakeChips({ intake }: { intake: SlideIntake | undefined }): Child {
  return (
    <>
      <Chip tone="bad" text={intake?.mismatch && "Names another case"} />
      {intake?.scan?.verdict === "look" && <span class="chip warn" title={intake.scan.defects.map(({ text }) => text).join("\n")}>{scanText(intake.scan.defects)}</span>}
      <Chip text={intake?.rescan_of && "Rescan"} />
    </>
  );
}
