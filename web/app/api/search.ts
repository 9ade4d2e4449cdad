// Requests to /v1/search.

import type { Api } from "./api.ts";
import type { FoundCase, FoundMaterial, FoundMaterialPage } from "./generated.ts";
import type { Page } from "./types.ts";

export interface SearchPage<T> extends Page<T>, Pick<FoundMaterialPage, "seen" | "annotated" | "intake"> {
  total: number;
}

export type MaterialKind = "slide" | "output" | "other";

interface Query {
  q?: string;
  from?: string;
  before?: string;
  sort?: string;
  limit: number;
}

export interface MaterialQuery extends Query {
  kind?: MaterialKind;
  case?: string;
  in_case?: boolean;
  sender?: string;
  verdict?: string;
}

export interface CaseQuery extends Query {
  id?: string;
  for_name?: string;
  person?: string;
  state?: string;
  closed?: boolean;
  assignee?: string;
  assigned?: boolean;
  priority?: string;
  read?: boolean;
}

export interface Queries {
  materials: MaterialQuery;
  cases: CaseQuery;
}

export interface Found {
  materials: FoundMaterial;
  cases: FoundCase;
}

/** Leaves out empty conditions. */
export function searchPath<S extends keyof Queries>(subject: S, query: Queries[S], cursor = ""): string {
  const parameters = Object.entries({ ...query, cursor }).map(([name, value]) => [name, String(value)]);
  return `/v1/search/${subject}?${new URLSearchParams(parameters.filter(([, value]) => value !== ""))}`;
}

/** The period of a day such as 2026-01-31 in the browser's time zone. Empty while the year is still being typed. */
export function dayPeriod(day: string): Pick<Query, "from" | "before"> {
  if (!/^2\d{3}-/.test(day) || Number.isNaN(Date.parse(`${day}T00:00`))) return {};
  const [start, end] = [new Date(`${day}T00:00`), new Date(`${day}T24:00`)];
  return { from: start.toISOString(), before: end.toISOString() };
}

export function findMaterials(api: Api, query: MaterialQuery): Promise<SearchPage<FoundMaterial>> {
  return api.get(searchPath("materials", query));
}

export function findCases(api: Api, query: CaseQuery): Promise<SearchPage<FoundCase>> {
  return api.get(searchPath("cases", query));
}

/** The name of the case in which a team's slides wait for a person. */
export const NEEDS_A_CASE = "Needs a case";
