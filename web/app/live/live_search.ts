// One page of a search on the server, kept up to date. A search is expensive, so events are applied in place where
// possible, and cause a limited number of requests otherwise.

import { signal } from "@preact/signals";
import type { Api } from "../api/api.ts";
import type { FoundMaterial } from "../api/generated.ts";
import { type Problem, asProblem } from "../api/problem.ts";
import { type Found, type MaterialQuery, type Queries, type SearchPage, searchPath } from "../api/search.ts";
import type { Material } from "../api/types.ts";
import { raise } from "../signals.ts";

/** The shortest time between two requests that events cause. */
export const THROTTLE_MS = 2_000;

/** A query, and the way to one of its pages. */
export interface SearchPlace {
  key: string;
  cursors: string[];
}

export class LiveSearch<S extends keyof Queries> {
  /** Undefined until loaded. */
  page: SearchPage<Found[S]> | undefined;
  problem: Problem | undefined;
  /** Whether `page` still belongs to an earlier query or cursor. */
  outdated = false;
  readonly revision = signal(0);
  private query: Queries[S] | undefined;
  /** The cursors that led to the current page. */
  private cursors: string[] = [];
  /** The search returns here if it is started with the same query. */
  stopped: SearchPlace | undefined;
  private loading = false;
  private wanted: "now" | "soon" | undefined;
  private pause: ReturnType<typeof setTimeout> | undefined;

  constructor(
    private readonly api: Api,
    private readonly subject: S,
  ) {}

  /** The number of results on earlier pages. */
  get offset(): number {
    return this.cursors.length * (this.query?.limit ?? 0);
  }

  get place(): SearchPlace {
    return { key: JSON.stringify(this.query), cursors: this.cursors };
  }

  get materials(): FoundMaterial[] {
    const items: Found[keyof Found][] = this.page?.items ?? [];
    return items.flatMap((item) => ("slides" in item ? item.slides : [item]));
  }

  /** Undefined stops the search and forgets its results. The same query then returns to its page, and others to the first. */
  set(query: Queries[S] | undefined): void {
    const [key, before] = [JSON.stringify(query), JSON.stringify(this.query)];
    if (key === before) return;
    const cursors = query && this.stopped?.key === key ? [...this.stopped.cursors] : [];
    this.stopped = query ? undefined : this.place;
    this.query = query;
    if (!query) this.page = undefined;
    this.goTo(cursors);
  }

  turnPage(step: 1 | -1): void {
    if (this.outdated) return;
    if (step < 0) this.goTo(this.cursors.slice(0, -1));
    else if (this.page?.next_cursor !== undefined) this.goTo([...this.cursors, this.page.next_cursor]);
  }

  refresh(when: "now" | "soon"): void {
    if (this.wanted !== "now") this.wanted = when;
    void this.loadIfWanted();
  }

  applyChange(material: Material): void {
    const listed = this.materials.find((found) => found.material.id === material.id);
    if (!listed) return this.couldList(material) ? this.refresh("soon") : undefined;
    // A response that is on its way may be older than this event.
    if (this.loading || searchedFields(listed.material) !== searchedFields(material)) this.refresh("soon");
    listed.material = material;
    raise(this.revision);
  }

  applyDeletion(id: string): void {
    if (this.loading || this.materials.some(({ material }) => material.id === id)) this.refresh("soon");
  }

  private couldList(material: Material): boolean {
    const query: Partial<MaterialQuery> & { id?: string } = this.query ?? {};
    if ((material.origin !== undefined) !== (query.kind === "output")) return false;
    const wantedCase = query.case ?? query.id;
    if (wantedCase !== undefined) return wantedCase === material.case;
    const inCase = this.subject === "cases" || query.in_case;
    return inCase === undefined || inCase === (material.case !== undefined);
  }

  private goTo(cursors: string[]): void {
    this.cursors = cursors;
    this.outdated = this.query !== undefined;
    this.problem = undefined;
    raise(this.revision);
    this.refresh("now");
  }

  private async loadIfWanted(): Promise<void> {
    const { query, cursors, wanted } = this;
    if (!query || !wanted || this.loading || (wanted === "soon" && this.pause !== undefined)) return;
    this.wanted = undefined;
    this.loading = true;
    try {
      const page = await this.api.get<SearchPage<Found[S]>>(searchPath(this.subject, query, cursors.at(-1)));
      // Events change the page, and the client's cache must keep what the server sent.
      if (cursors === this.cursors) this.accept(structuredClone(page));
    } catch (thrown) {
      if (cursors === this.cursors) this.fail(asProblem(thrown, this.api.server));
    }
    this.loading = false;
    clearTimeout(this.pause);
    this.pause = setTimeout(() => {
      this.pause = undefined;
      void this.loadIfWanted();
    }, THROTTLE_MS);
    void this.loadIfWanted();
    raise(this.revision);
  }

  private accept(page: SearchPage<Found[S]>): void {
    if (page.items.length === 0 && this.cursors.length > 0) return this.goTo(this.cursors.slice(0, -1));
    this.page = page;
    // Events do not carry the verdict.
    if ([page, ...page.items].some((part) => "intake" in part && Object.values(part.intake).some((one) => one.pending))) this.wanted ??= "soon";
    this.problem = undefined;
    this.outdated = false;
  }

  private fail(problem: Problem): void {
    // During an outage, the last results of the same query remain useful.
    if (this.outdated || !problem.retryable) this.page = undefined;
    if (problem.retryable) this.wanted ??= "soon";
    this.problem = problem;
    this.outdated = false;
  }
}

function searchedFields(material: Material): string {
  return JSON.stringify([material.name, material.case, material.content, material.trashed_until, material.state === "deleting"]);
}
