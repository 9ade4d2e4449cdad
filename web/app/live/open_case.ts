// The case whose page or slide is open.

import type { FoundCase } from "../api/generated.ts";
import type { LiveSearch } from "./live_search.ts";
import type { Searches } from "./live_search_registry.ts";
import type { State, Store } from "./store.ts";

/** The server's largest page. */
const SLIDES_PER_PAGE = 1_000;

export class OpenCase {
  id: string | undefined;
  readonly summary: LiveSearch<"cases">;
  readonly slides: LiveSearch<"materials">;

  constructor(store: Store<State>, searches: Searches) {
    this.summary = searches.create("cases");
    this.slides = searches.create("materials");
    store.watch(["route", "material", "me"], ({ route, material, me, problem }) => {
      // The rest of the case stays at hand when its open slide is deleted.
      if (problem?.status === 410) return;
      this.select(me && (route.case ?? material?.case));
    });
  }

  get found(): FoundCase | undefined {
    return this.summary.page?.items[0];
  }

  private select(id: string | undefined): void {
    if (id === this.id) return;
    this.id = id;
    // One patient's slides must never appear under the number of another, not even while loading.
    this.summary.set(undefined);
    this.slides.set(undefined);
    if (id === undefined) return;
    this.summary.set({ id, limit: 1 });
    this.slides.set({ case: id, kind: "slide", sort: "name", limit: SLIDES_PER_PAGE });
  }
}
