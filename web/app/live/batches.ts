// Keeps batches and schedules up to date, and performs actions on them.

import type { Api } from "../api/api.ts";
import type { PatchSchedule } from "../api/generated.ts";
import type { Page } from "../api/types.ts";
import type { Batch, NewBatch, NewSchedule, Schedule } from "../api/analysis_types.ts";
import { whenChanged } from "../signals.ts";
import { type Poll, poll } from "./poll.ts";
import { SyncedList } from "./synced_list.ts";
import type { State, Store } from "./store.ts";

const LIVE_EVERY_MS = 30_000;
const VISIBLE_EVERY_MS = 2_000;
const HIDDEN_EVERY_MS = 60_000;
const PAGE = 1_000;

export class Batches {
  private readonly synced = new SyncedList<Batch>();
  private readonly polls: Poll[];

  constructor(
    private readonly api: Api,
    private readonly store: Store<State>,
  ) {
    whenChanged(this.synced.sorted, (batches) => store.patch({ batches }));
    const intervalMs = (): number => {
      const { live, route } = store.state;
      if (route.board !== "batches" && route.board !== "schedules") return HIDDEN_EVERY_MS;
      return live ? LIVE_EVERY_MS : VISIBLE_EVERY_MS;
    };
    this.polls = [
      poll(() => this.refresh(), intervalMs),
      // Schedules have no events, apart from those of their batches.
      poll(
        () => this.refreshSchedules(),
        () => Math.min(intervalMs(), 10_000),
      ),
    ];
    store.watch(["route"], () => this.refreshNow());
  }

  refreshNow(): void {
    for (const poll of this.polls) poll.now();
  }

  applyEvent(batch: Batch): void {
    this.synced.put(batch);
    if (batch.schedule !== undefined) this.polls[1]?.now();
  }

  async start(request: NewBatch): Promise<Batch> {
    const batch = await this.api.post<Batch>("/v1/batches", request);
    this.synced.put(batch);
    return batch;
  }

  /** Fetches a batch including its failures. */
  find(id: string): Promise<Batch> {
    return this.api.get<Batch>(`/v1/batches/${id}`);
  }

  async cancel(id: string): Promise<void> {
    this.synced.put(await this.api.post<Batch>(`/v1/batches/${id}/cancel`));
  }

  /** Starts a new batch that repeats the failed runs and reuses the other results. */
  async retryFailed(id: string): Promise<Batch> {
    const batch = await this.api.post<Batch>(`/v1/batches/${id}/retry`);
    this.synced.put(batch);
    return batch;
  }

  async schedule(request: NewSchedule): Promise<void> {
    await this.api.post("/v1/schedules", request);
    await this.refreshSchedules();
  }

  async setScheduleEnabled(id: string, enabled: boolean): Promise<void> {
    await this.api.patch(`/v1/schedules/${id}`, { enabled } satisfies PatchSchedule);
    await this.refreshSchedules();
  }

  /** Starts a schedule's batch now. */
  async runSchedule(id: string): Promise<Schedule> {
    const schedule = await this.api.post<Schedule>(`/v1/schedules/${id}/run`);
    this.refreshNow();
    return schedule;
  }

  async unschedule(id: string): Promise<void> {
    await this.api.delete(`/v1/schedules/${id}`);
    await this.refreshSchedules();
  }

  private async refresh(): Promise<void> {
    // Whoever has only slides would be refused.
    if (this.store.state.access === "slide") return;
    try {
      await this.synced.refresh(async () => {
        const page = await this.api.get<Page<Batch>>(`/v1/batches?limit=${PAGE}`);
        return { items: page.items, whole: page.next_cursor === undefined };
      });
    } catch {
      // The cluster poll reports outages.
    }
  }

  private async refreshSchedules(): Promise<void> {
    if (this.store.state.access === "slide") return;
    try {
      this.store.patch({ schedules: (await this.api.get<Page<Schedule>>("/v1/schedules")).items });
    } catch {
      // As above.
    }
  }
}
