// Keeps the pipeline list up to date, and uploads and installs packages.

import type { Api } from "../api/api.ts";
import { asProblem } from "../api/problem.ts";
import type { Page } from "../api/types.ts";
import type { Pipeline } from "../api/work.ts";
import { type Progress, Sending, keyOf } from "../upload/sending.ts";
import { type Poll, poll } from "./poll.ts";
import type { State, Store } from "./store.ts";

const INSTALLING_EVERY_MS = 500;
const SEEN_EVERY_MS = 5_000;
const UNSEEN_EVERY_MS = 60_000;

export class Pipelines {
  private readonly sendings = new Map<string, Sending>();
  private readonly refused = new Map<string, Progress>();
  private readonly list: Poll;

  constructor(
    private readonly api: Api,
    private readonly store: Store<State>,
  ) {
    const everyMs = (): number => {
      const { pipelines, place } = store.state;
      if (pipelines?.some(isOnItsWay)) return INSTALLING_EVERY_MS;
      return place.board === "pipelines" ? SEEN_EVERY_MS : UNSEEN_EVERY_MS;
    };
    this.list = poll(() => this.refresh(), everyMs);
    store.watch(["place"], () => this.refreshNow());
  }

  refreshNow(): void {
    this.list.now();
  }

  /** Uploads and installs packages. */
  install(files: readonly File[]): void {
    for (const file of files) {
      const key = keyOf(file);
      if (this.sendings.has(key)) continue;
      const sending: Sending = new Sending(file, this.api, {
        changed: () => this.show(),
        begun: () => {},
        done: (material) => void this.take(sending, material),
      });
      this.refused.delete(key);
      this.sendings.set(key, sending);
      sending.start();
    }
  }

  /** Cancels a package's upload, or dismisses its error. */
  dismiss(key: string): void {
    void this.sendings
      .get(key)
      ?.discard()
      .catch(() => {});
    this.sendings.delete(key);
    this.refused.delete(key);
    this.show();
  }

  async remove(id: string): Promise<void> {
    await this.api.delete(`/v1/pipelines/${id}`);
    await this.refresh();
  }

  private async take(sending: Sending, material: string): Promise<void> {
    const { progress } = sending;
    try {
      await this.api.post("/v1/pipelines", { package: material });
      await this.refresh();
    } catch (thrown) {
      this.refused.set(progress.key, { ...progress, state: "failed", problem: asProblem(thrown, this.api.server) });
      // Delete the rejected package.
      await this.api.delete(`/v1/materials/${material}`).catch(() => {});
    }
    this.sendings.delete(progress.key);
    this.show();
  }

  private show(): void {
    const under_way = [...this.sendings.values()].map((sending) => sending.progress);
    this.store.patch({ packages: [...under_way, ...this.refused.values()] });
  }

  private async refresh(): Promise<void> {
    try {
      this.store.patch({ pipelines: (await this.api.get<Page<Pipeline>>("/v1/pipelines")).items });
    } catch {
      // The cluster poll reports outages.
    }
  }
}

/** Ids of the materials that are pipeline packages, which slide lists hide. */
export function packageIds({ pipelines }: Readonly<State>): Set<string | undefined> {
  return new Set(pipelines?.map((pipeline) => pipeline.package));
}

export function isOnItsWay({ state }: Pipeline): boolean {
  return state === "initializing" || state === "installing";
}
