// Leads people whose slides are all in spaces there, instead of to an empty worklist.

import type { FoundCase, FoundMaterial } from "../api/generated.ts";
import { fetchAll } from "../api/paging.ts";
import type { SearchPage } from "../api/search.ts";
import type { Space } from "../api/types.ts";
import { pagePath } from "../base_path.ts";
import { folderPath } from "../files/folder_path.ts";
import { api, navigate, store } from "../services.ts";

const NEWEST_SLIDES = 20;

async function placeOfOwnSlides(): Promise<string | undefined> {
  const cases = await api.get<SearchPage<FoundCase>>("/v1/search/cases?limit=1");
  if (cases.total > 0) return undefined;
  const slides = await api.get<SearchPage<FoundMaterial>>(`/v1/search/materials?kind=slide&limit=${NEWEST_SLIDES}`);
  if (slides.items.some(({ material }) => material.space === undefined)) return undefined;
  // No search finds the slides of a space that hides something from this reader.
  const hasSlides = ({ materials, hide = "nothing" }: Space): boolean =>
    materials > 0 && (slides.total > 0 || hide !== "nothing");
  const [first, ...others] = (await fetchAll<Space>(api, "/v1/spaces")).filter(hasSlides);
  if (!first) return undefined;
  return others.length > 0 ? "/spaces" : folderPath(first.name);
}

/** Only when the page is opened at its root. The link "Cases" always leads to the worklist. */
export function startAtOwnSlides(): void {
  const { route } = store.state;
  let isDecided = pagePath() + location.search !== "/";
  const decide = async (): Promise<void> => {
    const place = await placeOfOwnSlides();
    if (place && store.state.route === route && location.search === "") navigate(place, true);
  };
  store.watch(["me", "access"], ({ me, access }) => {
    if (isDecided || !me || access !== "full") return;
    isDecided = true;
    // The worklist is there anyway, and reports its own failures.
    decide().catch(() => undefined);
  });
}
