// Keeps the user's visible runs up to date, and performs actions on them.

import type { Api } from "../api/api.ts";
import type { Page } from "../api/types.ts";
import type { SlideResult } from "../api/generated.ts";
import { type NewRun, type Run, isFinal } from "../api/analysis_types.ts";
import { whenChanged } from "../signals.ts";
import { TimeEstimator } from "./time_estimator.ts";
import { type Poll, poll } from "./poll.ts";
import { SyncedList } from "./synced_list.ts";
import type { State, Store } from "./store.ts";

/** While events are streaming, polling only catches missed changes. */
const LIVE_EVERY_MS = 30_000;
const ACTIVE_EVERY_MS = 700;
const QUIET_EVERY_MS = 5_000;
/** The progress of split runs has no events and must be polled. */
const SPLIT_EVERY_MS = 1_000;
const SPLIT_MAX = 8;
/** Installation runs are hidden, because their pipelines show the progress. */
const INSTALL = "install";
const FIRST_PAGE = 1_000;
const PAGE = 200;

export type RunAction = "pause" | "resume" | "cancel";

export class Runs {
  /** Ids of the runs submitted from this page. */
  readonly submittedHere = new Set<string>();
  /** Ids of finished runs that were too old for the list. They are no news when they appear. */
  readonly foundLater = new Set<string>();
  readonly estimator = new TimeEstimator();
  private readonly synced = new SyncedList<Run>();
  private readonly list: Poll;
  /** By slide, the finished runs that the server has not named as its results. */
  private readonly superseded = new Map<string, Set<string>>();
  /** Cursor of the next page of older runs. */
  private cursor: string | undefined;

  constructor(
    private readonly api: Api,
    private readonly store: Store<State>,
  ) {
    whenChanged(this.synced.sorted, (runs) => store.patch({ runs: runs.filter((run) => run.pipeline !== INSTALL) }));
    const active = (): boolean => store.state.runs?.some((run) => !isFinal(run.state)) === true;
    const everyMs = (): number => (store.state.live ? LIVE_EVERY_MS : active() ? ACTIVE_EVERY_MS : QUIET_EVERY_MS);
    this.list = poll(() => this.refresh(), everyMs);
    poll(
      () => this.refreshSplitRuns(),
      () => SPLIT_EVERY_MS,
    );
  }

  refreshNow(): void {
    this.list.now();
  }

  on(material: string | undefined): Run[] {
    return this.store.state.runs?.filter((run) => run.inputs.includes(material ?? "")) ?? [];
  }

  /** A slide's results, and its runs that have none. Newest first. */
  resultsOf(slide: string | undefined): Run[] {
    const superseded = this.superseded.get(slide ?? "");
    return this.on(slide).filter((run) => !superseded?.has(run.id));
  }

  /** Asks for a slide's results, however old they are, and whether they still hold. */
  async loadResultsOf(slide: string): Promise<void> {
    const done = this.on(slide).filter((run) => run.state === "done" && run.inputs.length === 1);
    const { items } = await this.api.get<Page<SlideResult>>(`/v1/materials/${slide}/analyses`);
    const superseded = new Set(done.map((run) => run.id));
    const finished = items.map(({ run }) => run as Run).filter((run) => isFinal(run.state));
    for (const run of finished) {
      superseded.delete(run.id);
      if (!this.synced.get(run.id) && !this.submittedHere.has(run.id)) this.foundLater.add(run.id);
    }
    this.superseded.set(slide, superseded);
    this.synced.replace(finished);
  }

  /** A corrected pixel size adds a warning to finished runs, without an event for each. */
  async reloadOn(materials: string[]): Promise<void> {
    const wanted = new Set(materials);
    for (const run of this.store.state.runs ?? []) {
      if (run.result && run.inputs.some((input) => wanted.has(input))) await this.reload(run.id);
    }
  }

  async reload(id: string): Promise<Run> {
    const run = await this.api.get<Run>(`/v1/runs/${id}`);
    this.synced.put(run);
    return run;
  }

  applyEvent(run: Run): void {
    this.synced.put(run);
  }

  async start(request: NewRun): Promise<Run> {
    const run = await this.api.post<Run>("/v1/runs", request);
    this.submittedHere.add(run.id);
    // An event may have brought a later state.
    if (!this.synced.get(run.id)) this.synced.put(run);
    return run;
  }

  /** Submits a new run with the same settings. */
  rerun({ pipeline, name, inputs, parameters, priority }: Run): Promise<Run> {
    return this.start({ pipeline, name, inputs, parameters, priority });
  }

  async perform(id: string, action: RunAction): Promise<void> {
    this.synced.put(await this.api.post<Run>(`/v1/runs/${id}/${action}`));
  }

  /** Fetches a run that is not listed. Throws if it does not exist. */
  async find(id: string): Promise<void> {
    if (!this.synced.get(id)) await this.reload(id);
  }

  async loadOlder(): Promise<void> {
    const page = await this.api.get<Page<Run>>(
      `/v1/runs?limit=${PAGE}&cursor=${encodeURIComponent(this.cursor ?? "")}`,
    );
    this.setCursor(page);
    this.synced.add(page.items);
  }

  private async refresh(): Promise<void> {
    // Whoever has only slides would be refused.
    if (this.store.state.access === "slide") return;
    const isFirst = this.store.state.runs === undefined;
    try {
      await this.synced.refresh(async () => {
        const page = await this.api.get<Page<Run>>(`/v1/runs?limit=${isFirst ? FIRST_PAGE : PAGE}`);
        if (isFirst) this.setCursor(page);
        return { items: page.items, whole: page.next_cursor === undefined };
      });
    } catch {
      // The cluster poll reports outages.
    }
  }

  private async refreshSplitRuns(): Promise<void> {
    const split = this.store.state.runs?.filter((run) => !isFinal(run.state) && run.parts?.length) ?? [];
    const requests = split.slice(0, SPLIT_MAX).map((run) => this.api.get<Run>(`/v1/runs/${run.id}`));
    for (const run of await Promise.allSettled(requests)) if (run.status === "fulfilled") this.synced.put(run.value);
  }

  private setCursor(page: Page<Run>): void {
    this.cursor = page.next_cursor;
    this.store.patch({ runsTruncated: page.next_cursor !== undefined });
  }
}
