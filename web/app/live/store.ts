// The page's state. Feeds write it, and a component follows the keys that it reads.

import { batch, signal, type Signal } from "@preact/signals";
import type { Batch, Pipeline, Run, Schedule } from "../api/analysis_types.ts";
import type { Me } from "../api/generated.ts";
import type { Problem } from "../api/problem.ts";
import type { Cluster, Material, SlideInfo, StorageNode } from "../api/types.ts";
import type { Route } from "../router.ts";
import type { Progress } from "../api/upload/file_upload.ts";
import { whenChanged } from "../signals.ts";

export interface State {
  route: Route;
  /** Undefined until loaded, and if access is not "full". */
  me: Me | undefined;
  /** "slide" and "upload" for tokens that allow nothing else; "none" if the visitor has to log in. */
  access: "full" | "slide" | "upload" | "none";
  /** Whether the server in the address bar is down while another coordinator responds. */
  originDown: boolean;
  /** Whether the event stream is connected. Otherwise the page polls. */
  live: boolean;
  /** Undefined until loaded. */
  cluster: Cluster | undefined;
  /** Empty unless the user is an administrator. */
  nodes: StorageNode[];
  /** Those that the lists show at present, and the open one. Undefined until loaded. */
  materials: Material[] | undefined;
  /** The error, while requests to the coordinators fail. */
  offline: Problem | undefined;
  /** Id of the open material. */
  openId: string | undefined;
  material: Material | undefined;
  slide: SlideInfo | undefined;
  /** Rises when the annotations of an open slide, or any notes, may have changed. */
  annotationEvents: number;
  noteEvents: number;
  /** Why the material cannot be shown. */
  problem: Problem | undefined;
  /** Newest first; undefined until loaded. */
  runs: Run[] | undefined;
  /** Whether there are older runs. */
  runsTruncated: boolean;
  batches: Batch[] | undefined;
  schedules: Schedule[] | undefined;
  pipelines: Pipeline[] | undefined;
  /** Names of materials, by id. */
  names: ReadonlyMap<string, string>;
  /** This browser's current and interrupted uploads. */
  uploads: Progress[];
  /** Uploads of pipeline packages that are not installed yet. */
  packages: Progress[];
}

export const EMPTY: State = {
  route: {},
  me: undefined,
  access: "full",
  originDown: false,
  live: false,
  cluster: undefined,
  nodes: [],
  materials: undefined,
  offline: undefined,
  openId: undefined,
  material: undefined,
  slide: undefined,
  annotationEvents: 0,
  noteEvents: 0,
  problem: undefined,
  runs: undefined,
  runsTruncated: false,
  batches: undefined,
  schedules: undefined,
  pipelines: undefined,
  names: new Map(),
  uploads: [],
  packages: [],
};

export class Store<T extends object> {
  private readonly signals = {} as Record<keyof T, Signal<unknown>>;
  readonly state = {} as Readonly<T>;

  constructor(private value: T) {
    for (const key of Object.keys(value) as (keyof T)[]) {
      this.signals[key] = signal(value[key]);
      Object.defineProperty(this.state, key, { enumerable: true, get: () => this.signals[key].value });
    }
  }

  patch(changes: Partial<T>): void {
    const changed = (Object.keys(changes) as (keyof T)[]).filter((key) => !Object.is(this.value[key], changes[key]));
    if (changed.length === 0) return;
    this.value = { ...this.value, ...changes };
    batch(() => changed.forEach((key) => (this.signals[key].value = this.value[key])));
  }

  /** For code outside components. Calls `listener` now, and in a microtask after the keys have changed, once for all. */
  watch(keys: (keyof T)[], listener: (state: Readonly<T>) => void): void {
    let isDue = false;
    const schedule = (): void => {
      if (isDue) return;
      isDue = true;
      queueMicrotask(() => {
        isDue = false;
        listener(this.value);
      });
    };
    for (const key of keys) whenChanged(this.signals[key], schedule);
    listener(this.value);
  }
}
