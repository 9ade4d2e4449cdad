// Keeps the pipeline list up to date, and uploads and installs packages.

import type { Api } from "../api/api.ts";
import type { InstallPipeline } from "../api/generated.ts";
import { asProblem } from "../api/problem.ts";
import type { Page } from "../api/types.ts";
import type { Pipeline } from "../api/analysis_types.ts";
import { type Progress, FileUpload, keyOf } from "../api/upload/file_upload.ts";
import { whenChanged } from "../signals.ts";
import { type Poll, poll } from "./poll.ts";
import type { State, Store } from "./store.ts";

const INSTALLING_EVERY_MS = 500;
const VISIBLE_EVERY_MS = 5_000;
const HIDDEN_EVERY_MS = 60_000;

export class Pipelines {
  private readonly uploads = new Map<string, FileUpload>();
  private readonly rejected = new Map<string, Progress>();
  private readonly list: Poll;

  constructor(
    private readonly api: Api,
    private readonly store: Store<State>,
  ) {
    const everyMs = (): number => {
      const { pipelines, route } = store.state;
      if (pipelines?.some(isInstalling)) return INSTALLING_EVERY_MS;
      return route.board === "pipelines" ? VISIBLE_EVERY_MS : HIDDEN_EVERY_MS;
    };
    this.list = poll(() => this.refresh(), everyMs);
    store.watch(["route"], () => this.refreshNow());
  }

  refreshNow(): void {
    this.list.now();
  }

  /** Uploads and installs packages. */
  install(files: readonly File[]): void {
    for (const file of files) {
      const key = keyOf(file);
      if (this.uploads.has(key)) continue;
      const upload: FileUpload = new FileUpload(file, this.api, {
        moved: () => {},
        created: () => {},
        done: (material) => void this.installUploaded(upload, material),
      });
      // Packages have no queue to wait in.
      whenChanged(upload.reported, ({ state }) => (state === "waiting" ? upload.start() : this.publish()));
      this.rejected.delete(key);
      this.uploads.set(key, upload);
      upload.start();
    }
  }

  /** Cancels a package's upload, or dismisses its error. */
  dismiss(key: string): void {
    void this.uploads
      .get(key)
      ?.discard()
      .catch(() => {});
    this.uploads.delete(key);
    this.rejected.delete(key);
    this.publish();
  }

  async remove(id: string): Promise<void> {
    await this.api.delete(`/v1/pipelines/${id}`);
    await this.refresh();
  }

  private async installUploaded(upload: FileUpload, material: string): Promise<void> {
    const { progress } = upload;
    try {
      await this.api.post("/v1/pipelines", { package: material } satisfies InstallPipeline);
      await this.refresh();
    } catch (thrown) {
      this.rejected.set(progress.key, { ...progress, state: "failed", problem: asProblem(thrown, this.api.server) });
      // Delete the rejected package.
      await this.api.delete(`/v1/materials/${material}`).catch(() => {});
    }
    this.uploads.delete(progress.key);
    this.publish();
  }

  private publish(): void {
    const inProgress = [...this.uploads.values()].map((upload) => upload.progress);
    this.store.patch({ packages: [...inProgress, ...this.rejected.values()] });
  }

  private async refresh(): Promise<void> {
    // Whoever has only slides would be refused.
    if (this.store.state.access === "slide") return;
    try {
      this.store.patch({ pipelines: (await this.api.get<Page<Pipeline>>("/v1/pipelines")).items });
    } catch {
      // The cluster poll reports outages.
    }
  }
}

export function isInstalling({ state }: Pipeline): boolean {
  return state === "initializing" || state === "installing";
}
