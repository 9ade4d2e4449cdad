// Keeps the user's visible runs up to date, and performs actions on them.

import type { Api } from "../api/api.ts";
import type { Page } from "../api/types.ts";
import { type NewRun, type Run, isFinal } from "../api/work.ts";
import { Pace } from "./pace.ts";
import { type Poll, poll } from "./poll.ts";
import { Shelf } from "./shelf.ts";
import type { State, Store } from "./store.ts";

/** While events are streaming, polling only catches missed changes. */
const LIVE_EVERY_MS = 30_000;
const ACTIVE_EVERY_MS = 700;
const QUIET_EVERY_MS = 5_000;
/** The progress of split runs has no events and must be polled. */
const PARTED_EVERY_MS = 1_000;
const PARTED_MAX = 8;
/** Installation runs are hidden, because their pipelines show the progress. */
const INSTALL = "install";
const FIRST_PAGE = 1_000;
const PAGE = 200;

export type RunAct = "pause" | "resume" | "cancel";

export class Runs {
  /** Ids of the runs submitted from this page. */
  readonly own = new Set<string>();
  readonly pace = new Pace();
  private readonly shelf: Shelf<Run>;
  private readonly list: Poll;
  /** Cursor of the next page of older runs. */
  private cursor: string | undefined;

  constructor(
    private readonly api: Api,
    private readonly store: Store<State>,
  ) {
    this.shelf = new Shelf((runs) => store.patch({ runs: runs.filter((run) => run.pipeline !== INSTALL) }));
    const active = (): boolean => store.state.runs?.some((run) => !isFinal(run.state)) === true;
    const everyMs = (): number => (store.state.live ? LIVE_EVERY_MS : active() ? ACTIVE_EVERY_MS : QUIET_EVERY_MS);
    this.list = poll(() => this.refresh(), everyMs);
    poll(
      () => this.lookAtParted(),
      () => PARTED_EVERY_MS,
    );
  }

  refreshNow(): void {
    this.list.now();
  }

  told(run: Run): void {
    this.shelf.put(run);
  }

  async start(wanted: NewRun): Promise<Run> {
    const run = await this.api.post<Run>("/v1/runs", wanted);
    this.own.add(run.id);
    this.shelf.put(run);
    return run;
  }

  /** Submits a new run with the same settings. */
  again({ pipeline, name, inputs, parameters, priority }: Run): Promise<Run> {
    return this.start({ pipeline, name, inputs, parameters, priority });
  }

  async act(id: string, act: RunAct): Promise<void> {
    this.shelf.put(await this.api.post<Run>(`/v1/runs/${id}/${act}`));
  }

  /** Fetches a run that is not listed. Throws if it does not exist. */
  async find(id: string): Promise<void> {
    if (!this.shelf.get(id)) this.shelf.put(await this.api.get<Run>(`/v1/runs/${id}`));
  }

  async loadOlder(): Promise<void> {
    const page = await this.api.get<Page<Run>>(
      `/v1/runs?limit=${PAGE}&cursor=${encodeURIComponent(this.cursor ?? "")}`,
    );
    this.turnTo(page);
    this.shelf.add(page.items);
  }

  private async refresh(): Promise<void> {
    const isFirst = this.store.state.runs === undefined;
    try {
      await this.shelf.take(async () => {
        const page = await this.api.get<Page<Run>>(`/v1/runs?limit=${isFirst ? FIRST_PAGE : PAGE}`);
        if (isFirst) this.turnTo(page);
        return { items: page.items, whole: page.next_cursor === undefined };
      });
    } catch {
      // The cluster poll reports outages.
    }
  }

  private async lookAtParted(): Promise<void> {
    const parted = this.store.state.runs?.filter((run) => !isFinal(run.state) && run.parts?.length) ?? [];
    const asked = parted.slice(0, PARTED_MAX).map((run) => this.api.get<Run>(`/v1/runs/${run.id}`));
    for (const run of await Promise.allSettled(asked)) if (run.status === "fulfilled") this.shelf.put(run.value);
  }

  private turnTo(page: Page<Run>): void {
    this.cursor = page.next_cursor;
    this.store.patch({ runsCut: page.next_cursor !== undefined });
  }
}

export function runsOnOpen({ runs, openId }: Readonly<State>): Run[] {
  return openId === undefined ? [] : (runs ?? []).filter((run) => run.inputs.includes(openId));
}
