// The upload queue. Files are sent one at a time, so that the first can be viewed while the next uploads.

import { type PreviousUpload, Upload, defaultOptions } from "tus-js-client";
import type { Api } from "../api/api.ts";
import { isRestarting } from "../api/session.ts";
import { linkToken } from "../api/credential_storage.ts";
import type { State, Store } from "../live/store.ts";
import { type Destination, type Progress, type Steps, FileUpload, keyOf } from "../api/upload/file_upload.ts";
import { requestOptions } from "../api/upload/tus_requests.ts";
import { whenChanged } from "../signals.ts";

/** Whose unfinished uploads this browser remembers. */
const OWNER_KEY = "microtome.uploader";

export interface UploadEvents {
  /** Called when the material of a lone file without a destination is created. */
  show: (material: string) => void;
  /** `key` is that of the upload's warnings. */
  arrived: (material: string, name: string, key: string) => void;
  /** Called when an upload stalls, fails or moves. */
  warn: (text: string, key: string) => void;
}

export function isUnderway({ state }: Progress): boolean {
  return state === "sending" || state === "waiting";
}

export class Uploads {
  /** Since the queue was last empty. */
  finished = { files: 0, size: 0 };
  private readonly uploads = new Map<string, FileUpload>();
  /** Uploads from earlier visits, by file key. */
  private interrupted = new Map<string, PreviousUpload>();

  constructor(private readonly api: Api, private readonly store: Store<State>, private readonly events: UploadEvents) {
    window.addEventListener("beforeunload", (event) => {
      if (isRestarting()) return;
      if (this.store.state.uploads.some(isUnderway)) event.preventDefault();
    });
    let loaded = false;
    store.watch(["me", "access"], ({ me, access }) => {
      if (loaded || (!me && access !== "upload")) return;
      loaded = true;
      void this.loadInterrupted(me?.name ?? "");
    });
  }

  /** Queues files. Previously started uploads are resumed. */
  add(files: readonly File[], destination?: Destination): void {
    if (this.uploads.size === 0) this.finished = { files: 0, size: 0 };
    const alone = files.length === 1 && this.uploads.size === 0 && !destination;
    for (const file of files) {
      const to = destination ?? this.interruptedCase(file);
      const key = keyOf(file, to);
      if (this.uploads.has(key)) continue;
      const steps: Steps = {
        created: (material) => alone && this.events.show(material),
        moved: () => this.events.warn(`The server stays away, so ${file.name} begins again on another.`, `${key} moved`),
        done: (material) => this.done(key, file, material),
      };
      const upload = new FileUpload(file, this.api, steps, to);
      let warned = false;
      whenChanged(upload.reported, ({ problem, state }) => {
        if (problem && !warned) this.events.warn(`${problem.title} (${file.name}): ${problem.detail}.`, key);
        warned = problem !== undefined;
        if (state === "failed" || state === "waiting") this.next();
        else this.publish();
      });
      this.uploads.set(key, upload);
      this.interrupted.delete(key);
    }
    this.next();
  }

  pause(key: string): void {
    this.uploads.get(key)?.pause();
    this.next();
  }

  resume(key: string): void {
    this.uploads.get(key)?.wait();
  }

  /** Cancels an upload and deletes it from the cluster. */
  async discard(key: string): Promise<void> {
    const upload = this.uploads.get(key);
    const previous = this.interrupted.get(key);
    this.uploads.delete(key);
    this.interrupted.delete(key);
    this.next();
    if (upload) await upload.discard();
    if (previous) {
      await defaultOptions.urlStorage?.removeUpload(previous.urlStorageKey);
      if (previous.uploadUrl) await Upload.terminate(previous.uploadUrl, requestOptions(() => undefined));
    }
  }

  discardWaiting(): void {
    for (const [key, { progress }] of this.uploads) if (progress.state === "waiting") this.discard(key).catch(() => {});
  }

  /** An interrupted upload into a case also resumes if its file is chosen outside that case. */
  private interruptedCase(file: File): Destination | undefined {
    for (const [key, { metadata }] of this.interrupted) {
      const id = metadata["case"];
      if (id !== undefined && key === keyOf(file, { case: id })) return { case: id };
    }
    return undefined;
  }

  private done(key: string, { name, size }: File, material: string): void {
    this.finished = { files: this.finished.files + 1, size: this.finished.size + size };
    this.uploads.delete(key);
    this.next();
    this.events.arrived(material, name, key);
  }

  /** Starts the next upload if none is active. */
  private next(): void {
    const all = [...this.uploads.values()];
    if (!all.some(({ progress }) => progress.state === "sending")) {
      all.find(({ progress }) => progress.state === "waiting")?.start();
    }
    this.publish();
  }

  private publish(): void {
    const inProgress = [...this.uploads.values()].map((upload) => upload.progress);
    const interrupted = [...this.interrupted].map(([key, previous]): Progress => {
      return { key, name: previous.metadata["filename"] ?? key, size: previous.size ?? 0, state: "interrupted" };
    });
    this.store.patch({ uploads: [...inProgress, ...interrupted] });
  }

  /** Loads unfinished uploads from earlier visits. A page cannot reopen files, so the user must select them again. */
  private async loadInterrupted(user: string): Promise<void> {
    const known = (await defaultOptions.urlStorage?.findAllUploads()) ?? [];
    const sameUser = (localStorage.getItem(OWNER_KEY) ?? user) === user;
    // File names can identify patients, so the next user of this browser must not see them.
    if (!sameUser && linkToken() !== undefined) return;
    localStorage.setItem(OWNER_KEY, user);
    for (const previous of known) {
      // tus-js-client's key format is "tus::FINGERPRINT::NUMBER".
      const key = previous.urlStorageKey.split("::")[1] ?? "";
      if (!key.startsWith("microtome-") || this.uploads.has(key)) continue;
      if (sameUser) this.interrupted.set(key, previous);
      else await defaultOptions.urlStorage?.removeUpload(previous.urlStorageKey);
    }
    this.publish();
  }
}
