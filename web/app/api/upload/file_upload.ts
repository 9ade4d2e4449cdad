// Resumable upload of one file with tus.

import { type Signal, signal } from "@preact/signals";
import { DetailedError, Upload, defaultOptions } from "tus-js-client";
import type { Api } from "../api.ts";
import { Problem, asProblem, problemFrom } from "../problem.ts";
import { nodeWays } from "../node_ways.ts";
import { pathOf, placeMetadata } from "./file_origins.ts";
import { Rate } from "./rate.ts";
import { requestOptions, splitUploadUrl } from "./tus_requests.ts";
import { withChecksums } from "./zip.ts";

/** Retry delays, long enough for a node to restart. The sequence resets whenever a request makes progress. */
const RETRY_AFTER_MS = [0, 500, 1_000, 2_000, 4_000, 8_000, 15_000, 15_000];
const REPORT_EVERY_MS = 200;
/** A machine that loses power does not close its connections, so silence counts as a failure too. */
const STALLED_AFTER_MS = 10_000;
/** Bytes in a request, after a proxy has refused more. These fit the usual limits of 100 MB, 10 MB and 1 MB. */
const SHORTER_REQUESTS = [64_000_000, 8_000_000, 1_000_000];
const ASK_EVERY_MS = 2_000;
/** After so many answers that the node is there, the silent connection is at fault. */
const QUESTIONS_PER_CONNECTION_MAX = 10;

const STALLED = new Problem(
  0,
  "unreachable",
  "The upload has stalled",
  "the server that receives the file is not responding",
  "It goes on by itself, on another server if this one stays away.",
);

/** A folder in a space. */
export interface Folder {
  space: string;
  prefix: string;
}

export type Destination = Folder | { case: string };

export type UploadState = "waiting" | "sending" | "paused" | "failed" | "interrupted";

/** An upload's state for display. */
export interface Progress {
  /** Identifies the file. */
  key: string;
  name: string;
  /** Bytes. */
  size: number;
  /** Bytes; undefined until the node has been contacted. */
  sent?: number | undefined;
  /** Bytes of a slide's files that were read before it is sent. */
  read?: number;
  /** Bytes per second. */
  rate?: number | undefined;
  state: UploadState;
  /** Why it failed, or is being retried. */
  problem?: Problem;
}

/** What the upload's owner does at its steps. */
export interface Steps {
  /** Called when the upload's material exists. */
  created: (material: string) => void;
  /** Called when the upload begins again on another node. */
  moved: () => void;
  done: (material: string) => void;
}

/** Returns a fingerprint of the file that is stable across reloads. */
export function keyOf(file: File, to?: Destination): string {
  const place = to ? [encodeURIComponent("case" in to ? to.case : `${to.space}/${to.prefix}`)] : [];
  return ["microtome", pathOf(file), file.size, file.lastModified, ...place].join("-");
}

export class FileUpload {
  /** Follows `progress`, a few times a second. */
  readonly reported: Signal<Progress>;
  private state: UploadState = "waiting";
  private sent: number | undefined;
  private problem: Problem | undefined;
  private upload: Upload | undefined;
  private readonly rate = new Rate();
  private reportedAtMs = 0;
  /** Incremented on each start and stop, so that stale callbacks are ignored. */
  private generation = 0;
  private stallTimer: ReturnType<typeof setTimeout> | undefined;
  private isAsking = false;

  constructor(
    private readonly file: File,
    private readonly api: Api,
    private readonly steps: Steps,
    private readonly to?: Destination,
  ) {
    this.reported = signal(this.progress);
  }

  get progress(): Progress {
    const { name, size } = this.file;
    const progress: Progress = { key: keyOf(this.file, this.to), name, size, sent: this.sent, state: this.state };
    if (this.state === "sending") progress.rate = this.rate.perSecond();
    if (this.problem) progress.problem = this.problem;
    return progress;
  }

  /** Starts or resumes the upload. */
  start(): void {
    const generation = (this.generation += 1);
    this.problem = undefined;
    this.rate.reset();
    this.setState("sending");
    this.run(generation).catch((thrown: unknown) => this.fail(generation, asProblem(thrown, this.api.server)));
  }

  pause(): void {
    this.generation += 1;
    this.problem = undefined;
    void this.upload?.abort();
    this.setState("paused");
  }

  /** Puts the upload back in the queue. */
  wait(): void {
    this.setState("waiting");
  }

  /** Cancels the upload and deletes it from the cluster. */
  async discard(): Promise<void> {
    this.generation += 1;
    clearTimeout(this.stallTimer);
    if (this.problem?.retryable) await this.abandon();
    else await this.upload?.abort(this.upload.url !== null);
  }

  /** Gives up what has been sent, without contacting the node. */
  private async abandon(): Promise<void> {
    const { upload } = this;
    this.upload = undefined;
    this.sent = undefined;
    this.pause();
    if (!upload) return;
    await upload.abort();
    for (const { urlStorageKey } of await upload.findPreviousUploads()) await defaultOptions.urlStorage?.removeUpload(urlStorageKey);
    // If this fails, the unfinished upload expires.
    if (upload.url) this.api.delete(`/v1/materials/${materialOf(upload.url)}`).catch(() => {});
  }

  private async run(generation: number): Promise<void> {
    if (!this.upload) {
      const content = await withChecksums(this.file, (read) => {
        if (generation !== this.generation) throw new Error("the upload was stopped");
        this.reported.value = { ...this.progress, read };
      });
      // Fail over to a live coordinator before creating the upload.
      await this.api.get("/v1/cluster");
      const upload = new Upload(content, this.options());
      const [previous] = await upload.findPreviousUploads();
      if (generation !== this.generation) return;
      if (previous) upload.resumeFromPreviousUpload(previous);
      this.upload = upload;
    }
    this.upload.options.onError = (error) => {
      void problemOf(error).then((problem) => this.fail(generation, problem));
    };
    this.upload.start();
  }

  private options(): Upload["options"] {
    return {
      endpoint: `${this.api.server}/v1/uploads`,
      metadata: {
        filename: this.file.name,
        ...(this.file.type && { filetype: this.file.type }),
        ...(this.to && "case" in this.to ? { ...this.to, ...placeMetadata(this.file) } : placeMetadata(this.file, this.to)),
      },
      onShouldRetry: (error, attempt, options) => {
        if (isRefusedByProxy(error) && this.shortenRequests()) return true;
        this.forgetWay();
        // The first retry is immediate, and is enough for a dropped connection.
        if (attempt > 0 && [0, 423, 502, 503, 504].includes(error.originalResponse?.getStatus() ?? 0)) this.reportStall();
        return defaultOptions.onShouldRetry?.(error, attempt, options) ?? false;
      },
      retryDelays: RETRY_AFTER_MS,
      fingerprint: () => Promise.resolve(keyOf(this.file, this.to)),
      removeFingerprintOnSuccess: true,
      ...requestOptions(() => this.upload?.url),
      onUploadUrlAvailable: () => this.steps.created(this.material()),
      onProgress: (sent) => this.onProgress(sent),
      onSuccess: () => {
        this.problem = undefined;
        this.steps.done(this.material());
      },
    };
  }

  private material(): string {
    return materialOf(this.upload?.url ?? "");
  }

  private reportStall(): void {
    if (this.state !== "sending") return;
    this.problem = STALLED;
    this.reported.value = this.progress;
    void this.askForNode();
  }

  /** Asks the cluster about a stalled upload, until it goes on or the user stops it. */
  private async askForNode(): Promise<void> {
    if (this.isAsking) return;
    this.isAsking = true;
    for (let questions = 1; this.problem?.retryable && this.upload?.url; questions += 1) {
      await new Promise((resolve) => setTimeout(resolve, ASK_EVERY_MS));
      if (!this.problem) break;
      const answer = await this.api.postForHead(`/v1/uploads/${this.material()}/move`).catch((thrown: unknown) => asProblem(thrown, this.api.server));
      if (answer instanceof Problem) {
        if (answer.status === 404) this.fail(this.generation, answer);
      } else if (this.problem && this.upload) {
        this.follow(this.upload, answer, questions > QUESTIONS_PER_CONNECTION_MAX);
      }
    }
    this.isAsking = false;
  }

  private follow(upload: Upload, { status, headers }: Response, isOverdue: boolean): void {
    if (status === 204 && this.state === "sending" && !isOverdue) return;
    this.generation += 1;
    void upload.abort();
    this.forgetWay();
    // Other files go first while the node is away.
    if (status === 202) return this.setState("failed");
    upload.url = headers.get("Location") ?? upload.url;
    if (status === 201) this.steps.moved();
    this.problem = undefined;
    this.wait();
  }

  private shortenRequests(): boolean {
    const refused = Math.min(this.upload?.options.chunkSize ?? Infinity, this.file.size);
    const shorter = SHORTER_REQUESTS.find((length) => length < refused);
    if (shorter && this.upload) this.upload.options.chunkSize = shorter;
    return shorter !== undefined;
  }

  private forgetWay(): void {
    if (this.upload?.url) nodeWays.forget(splitUploadUrl(this.upload.url).node);
  }

  private onProgress(sent: number): void {
    this.problem = undefined;
    clearTimeout(this.stallTimer);
    // After the last byte, the node may need long to check the file.
    if (sent < this.file.size) this.stallTimer = setTimeout(() => this.reportStall(), STALLED_AFTER_MS);
    this.sent = sent;
    const now = performance.now();
    this.rate.add(now, sent);
    if (now - this.reportedAtMs < REPORT_EVERY_MS) return;
    this.reportedAtMs = now;
    this.reported.value = this.progress;
  }

  private fail(generation: number, problem: Problem): void {
    if (generation !== this.generation) return;
    this.problem = problem;
    this.setState("failed");
    void this.askForNode();
  }

  private setState(state: UploadState): void {
    clearTimeout(this.stallTimer);
    this.state = state;
    this.reported.value = this.progress;
  }
}

/** Extracts the material id from an upload URL. */
export function materialOf(url: string): string {
  return new URL(url).pathname.split("/").filter(Boolean).at(-1) ?? "";
}

function isRefusedByProxy({ originalResponse }: DetailedError): boolean {
  return originalResponse?.getStatus() === 413 && !originalResponse.getHeader("Tus-Resumable");
}

async function problemOf(error: Error | DetailedError): Promise<Problem> {
  const response = error instanceof DetailedError ? error.originalResponse : null;
  const status = response?.getStatus() ?? 0;
  if (!response || status < 200 || status === 423) return STALLED;
  return problemFrom(new Response(response.getBody(), { status }));
}
