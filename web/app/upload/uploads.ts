// The upload queue. Files are sent one at a time, so that the first can be viewed while the next uploads.

import { type PreviousUpload, Upload, defaultOptions } from "tus-js-client";
import type { Api } from "../api/api.ts";
import { authorization } from "../api/token.ts";
import type { State, Store } from "../live/store.ts";
import { type Progress, Sending, keyOf } from "./sending.ts";

export interface UploadEvents {
  /** Called when a lone file's material is created, and when any upload completes. */
  show: (material: string, arrived: boolean) => void;
  tell: (text: string) => void;
}

export class Uploads {
  private readonly sendings = new Map<string, Sending>();
  /** Uploads from earlier visits, by file key. */
  private interrupted = new Map<string, PreviousUpload>();

  constructor(private readonly api: Api, private readonly store: Store<State>, private readonly events: UploadEvents) {
    window.addEventListener("beforeunload", (event) => {
      if (this.store.state.uploads.some(({ state }) => state === "sending" || state === "waiting")) event.preventDefault();
    });
    void this.recall();
  }

  /** Queues files. Previously started uploads are resumed. */
  add(files: readonly File[]): void {
    const alone = files.length === 1 && this.sendings.size === 0;
    for (const file of files) {
      const key = keyOf(file);
      if (this.sendings.has(key)) continue;
      const sending = new Sending(file, this.api, {
        changed: () => this.show(),
        begun: (material) => alone && this.events.show(material, false),
        done: (material) => this.done(key, file.name, material),
      });
      this.sendings.set(key, sending);
      this.interrupted.delete(key);
    }
    this.next();
  }

  pause(key: string): void {
    this.sendings.get(key)?.pause();
    this.next();
  }

  resume(key: string): void {
    this.sendings.get(key)?.wait();
    this.next();
  }

  /** Cancels an upload and deletes it from the cluster. */
  async discard(key: string): Promise<void> {
    const sending = this.sendings.get(key);
    const former = this.interrupted.get(key);
    this.sendings.delete(key);
    this.interrupted.delete(key);
    this.next();
    if (sending) await sending.discard();
    if (former) {
      await defaultOptions.urlStorage?.removeUpload(former.urlStorageKey);
      if (former.uploadUrl) await Upload.terminate(former.uploadUrl, { headers: authorization() });
    }
  }

  private done(key: string, name: string, material: string): void {
    this.sendings.delete(key);
    this.next();
    this.events.tell(`${name} uploaded.`);
    this.events.show(material, true);
  }

  /** Starts the next upload if none is active. */
  private next(): void {
    const all = [...this.sendings.values()];
    if (!all.some(({ progress }) => progress.state === "sending")) {
      all.find(({ progress }) => progress.state === "waiting")?.start();
    }
    this.show();
  }

  private show(): void {
    const under_way = [...this.sendings.values()].map((sending) => sending.progress);
    const interrupted = [...this.interrupted].map(([key, former]): Progress => {
      return { key, name: former.metadata["filename"] ?? key, size: former.size ?? 0, state: "interrupted" };
    });
    this.store.patch({ uploads: [...under_way, ...interrupted] });
  }

  /** Loads unfinished uploads from earlier visits. A page cannot reopen files, so the user must select them again. */
  private async recall(): Promise<void> {
    const known = (await defaultOptions.urlStorage?.findAllUploads()) ?? [];
    for (const former of known) {
      // tus-js-client's key format is "tus::FINGERPRINT::NUMBER".
      const key = former.urlStorageKey.split("::")[1] ?? "";
      if (key.startsWith("microtome-") && !this.sendings.has(key)) this.interrupted.set(key, former);
    }
    this.show();
  }
}
