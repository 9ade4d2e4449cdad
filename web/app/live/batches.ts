// Keeps batches and schedules up to date, and performs actions on them.

import type { Api } from "../api/api.ts";
import type { Page } from "../api/types.ts";
import type { Batch, NewBatch, NewSchedule, Run, Schedule } from "../api/work.ts";
import { type Poll, poll } from "./poll.ts";
import { Shelf } from "./shelf.ts";
import type { State, Store } from "./store.ts";

const LIVE_EVERY_MS = 30_000;
const SEEN_EVERY_MS = 2_000;
const UNSEEN_EVERY_MS = 60_000;
const PAGE = 1_000;

export class Batches {
  private readonly shelf: Shelf<Batch>;
  private readonly polls: Poll[];

  constructor(
    private readonly api: Api,
    private readonly store: Store<State>,
  ) {
    this.shelf = new Shelf((batches) => store.patch({ batches }));
    const seenEveryMs = (): number => {
      const { live, place } = store.state;
      if (place.board !== "batches" && place.board !== "schedules") return UNSEEN_EVERY_MS;
      return live ? LIVE_EVERY_MS : SEEN_EVERY_MS;
    };
    this.polls = [
      poll(() => this.refresh(), seenEveryMs),
      // Schedules have no events, apart from those of their batches.
      poll(
        () => this.refreshSchedules(),
        () => Math.min(seenEveryMs(), 10_000),
      ),
    ];
    store.watch(["place"], () => this.refreshNow());
  }

  refreshNow(): void {
    for (const poll of this.polls) poll.now();
  }

  told(batch: Batch): void {
    this.shelf.put(batch);
    if (batch.schedule !== undefined) this.polls[1]?.now();
  }

  async start(wanted: NewBatch): Promise<Batch> {
    const batch = await this.api.post<Batch>("/v1/batches", wanted);
    this.shelf.put(batch);
    return batch;
  }

  /** Fetches a batch including its failures. */
  find(id: string): Promise<Batch> {
    return this.api.get<Batch>(`/v1/batches/${id}`);
  }

  async cancel(id: string): Promise<void> {
    this.shelf.put(await this.api.post<Batch>(`/v1/batches/${id}/cancel`));
  }

  /** Starts a new batch on the inputs that failed. */
  async againWhatFailed(batch: Batch): Promise<Batch> {
    const { name, pipeline, parameters } = batch;
    return this.start({ name, pipeline, parameters, inputs: await this.failedInputs(batch), force: true });
  }

  async schedule(wanted: NewSchedule): Promise<void> {
    await this.api.post("/v1/schedules", wanted);
    await this.refreshSchedules();
  }

  async turn(id: string, enabled: boolean): Promise<void> {
    await this.api.patch(`/v1/schedules/${id}`, { enabled });
    await this.refreshSchedules();
  }

  /** Starts a schedule's batch now. */
  async fire(id: string): Promise<Schedule> {
    const schedule = await this.api.post<Schedule>(`/v1/schedules/${id}/run`);
    this.refreshNow();
    return schedule;
  }

  async unschedule(id: string): Promise<void> {
    await this.api.delete(`/v1/schedules/${id}`);
    await this.refreshSchedules();
  }

  /** A batch lists only its first failures. If there are more, this pages through its runs. */
  private async failedInputs({ id, failures = [], runs }: Batch): Promise<string[]> {
    if (failures.length >= runs.failed) return failures.map((failure) => failure.input);
    const inputs = new Set<string>();
    let cursor: string | undefined = "";
    while (cursor !== undefined) {
      const from: string = cursor === "" ? "" : `&cursor=${encodeURIComponent(cursor)}`;
      const page: Page<Run> = await this.api.get<Page<Run>>(`/v1/batches/${id}/runs?limit=${PAGE}${from}`);
      for (const run of page.items) if (run.state === "error") for (const input of run.inputs) inputs.add(input);
      cursor = page.next_cursor;
    }
    return [...inputs];
  }

  private async refresh(): Promise<void> {
    try {
      await this.shelf.take(async () => {
        const page = await this.api.get<Page<Batch>>(`/v1/batches?limit=${PAGE}`);
        return { items: page.items, whole: page.next_cursor === undefined };
      });
    } catch {
      // The cluster poll reports outages.
    }
  }

  private async refreshSchedules(): Promise<void> {
    try {
      this.store.patch({ schedules: (await this.api.get<Page<Schedule>>("/v1/schedules")).items });
    } catch {
      // As above.
    }
  }
}
