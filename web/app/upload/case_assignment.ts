// Finds out what an uploaded file is, and where it went. Without an intake rule, the page puts it into an existing case.

import type { Api } from "../api/api.ts";
import type { Case, Mismatch, SlideIntake } from "../api/generated.ts";
import { problemText } from "../api/problem.ts";
import { findCases, NEEDS_A_CASE } from "../api/search.ts";
import type { Material } from "../api/types.ts";
import { moveIfStillIn } from "../files/changes.ts";
import { fileSlide, readingText } from "../intake/filing.tsx";

/** Waits between requests while a node reads the file: a minute in all. */
const READ_WAITS_MS = [100, 200, 200, 500, 500, 500, 1_000, 2_000, 5_000, 10_000, 20_000, 20_000];

/** The case and the name of each file that its uploader has been asked about. */
export const filedAnyway = new Set<string>();

export interface Arrival {
  id: string;
  name: string;
  /** Absent if the uploader cannot read it. */
  material?: Material;
  /** The case that its name or barcode has put it into. */
  assigned?: Case | undefined;
  intake?: SlideIntake;
  /** Warnings for the uploader. */
  warning?: string;
}

export async function examine(api: Api, id: string, name: string): Promise<Arrival> {
  let arrival: Arrival = { id, name };
  try {
    const intake = await whenRead(api, id);
    const material = await api.get<Material>(`/v1/materials/${id}`);
    arrival = { ...arrival, material, intake };
    // Its barcode could contradict its name.
    if (intake.pending) return { ...arrival, warning: "It has not been checked yet. Look at its card later." };
    const filed = material.case === undefined ? undefined : await api.get<Case>(`/v1/cases/${material.case}`);
    if (filed?.name === NEEDS_A_CASE) return { ...arrival, warning: `Its case is not certain. It waits in “${NEEDS_A_CASE}”.` };
    if (filed && intake.mismatch && material.content?.kind !== "other" && !filedAnyway.has(`${filed.id} ${name}`)) {
      await moveIfStillIn(id, filed.id, fileSlide(filed.team, id, NEEDS_A_CASE));
      return { ...arrival, warning: `You chose ${filed.name}, but ${intake.doubt}. It waits in “${NEEDS_A_CASE}”.` };
    }
    if (intake.mismatch) return { ...arrival, warning: "Its name or barcode gives another case. Check that you chose the right one." };
    if (filed) return { ...arrival, assigned: intake.filed_by && filed };
    if (intake.doubt) return { ...arrival, warning: `It has no case, because ${intake.doubt}. Move it to the right one.` };
    // Leaving a space cannot be undone.
    return material.space === undefined ? { ...arrival, ...(await assign(api, material)) } : arrival;
  } catch (thrown) {
    return { ...arrival, warning: `Check whether it is in the right case. ${problemText(thrown)}` };
  }
}

async function whenRead(api: Api, id: string): Promise<SlideIntake> {
  for (let attempt = 0; ; attempt += 1) {
    const intake = await api.get<SlideIntake>(`/v1/materials/${id}/intake`);
    if (!intake.pending || attempt === READ_WAITS_MS.length) return intake;
    await new Promise((resolve) => setTimeout(resolve, READ_WAITS_MS[attempt]));
  }
}

async function assign(api: Api, material: Material): Promise<Partial<Arrival>> {
  const cases = await matchingCases(api, material);
  const [first] = cases;
  if (!first) return {};
  const names = cases.map(({ name }) => name).join(" and ");
  if (cases.length > 1) return { warning: `Its name or barcode matches ${names}. Move it to the right case.` };
  const [other] = await api.post<Mismatch[]>(`/v1/cases/${first.id}/mismatches`, { materials: [material.id] });
  if (other) return { warning: `It names both ${first.name} and ${readingText(other.reading)}. Move it to the right case.` };
  return { assigned: first, material: await api.put<Material>(`/v1/materials/${material.id}/case`, { case: first.id }) };
}

async function matchingCases(api: Api, { name, content }: Material): Promise<Case[]> {
  const texts = content?.kind === "slide" && content.barcode ? [name, content.barcode] : [name];
  const pages = await Promise.all(texts.map((text) => findCases(api, { for_name: text, limit: 2 })));
  return [...new Map(pages.flatMap(({ items }) => items.map((found) => [found.case.id, found.case] as const))).values()];
}
