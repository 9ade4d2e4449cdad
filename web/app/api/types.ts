// JSON types of the API, as defined in the `proto` crate. Only the fields that the page reads are listed.

export interface Page<T> {
  items: T[];
  next_cursor?: string;
}

export type MaterialState = "receiving" | "ready" | "degraded" | "unavailable" | "archived" | "deleting";
export type ReplicaState = "receiving" | "copying" | "verified" | "damaged" | "dropping";

export interface Replica {
  node: string;
  state: ReplicaState;
  generation: number;
  /** Base URL of the node. */
  url: string;
  /** Whether the leader considers the node reachable. */
  live: boolean;
  /** Bytes received or cloned so far, as last reported by the node. */
  offset?: number;
  /** Status of the check that a complete upload is waiting for. */
  check?: string;
}

export interface Material {
  id: string;
  name: string;
  /** Bytes. */
  size: number;
  /** True while the upload's length is deferred. */
  size_unknown?: boolean;
  media_type: string;
  blake3?: string;
  state: MaterialState;
  population: number;
  population_live: number;
  replicas: Replica[];
  created_at: string;
  /** Expiry time, regardless of use. */
  expires_at?: string;
  /** Seconds without a read after which the material expires. */
  idle_s?: number;
  /** Time of the last read, if idle expiry is set. */
  used_at?: string;
  /** The run that produced the material; absent for uploads. */
  origin?: { run: string };
  view: string;
}

export interface NodeReport {
  disk_total: number;
  disk_free: number;
  /** Another process has filled the disk. */
  disk_full?: boolean;
  /** Number of replicas with unrepaired damage. */
  damaged?: number;
  scrub?: Scrub;
  stored: number;
  materials: number;
  /** 0 to 1. */
  cpu: number;
  memory_total: number;
  memory_free: number;
  requests_active: number;
  tiles_served: number;
}

/** The current scrub, or the last one. */
export interface Scrub {
  started_at: string;
  finished_at?: string;
  /** Bytes. */
  read: number;
  left: number;
  damaged: number;
}

/** Work remaining on a draining node. */
export interface Drain {
  copies: number;
  uploads: number;
  runs: number;
  bytes_left: number;
  bytes_per_s: number;
  seconds_left?: number;
}

export interface StorageNode {
  id: string;
  name: string;
  url: string;
  zone?: string;
  version: string;
  availability: "up" | "unreachable" | "down";
  scheduling: "active" | "cordoned" | "draining";
  lifecycle: "member" | "removed";
  seen_at?: string;
  report?: NodeReport;
  replicas: number;
  drain?: Drain;
}

export interface Coordinator {
  id: number;
  url: string;
  leader: boolean;
  live: boolean;
}

export interface Cluster {
  id: string;
  name: string;
  version: string;
  coordinators: Coordinator[];
  nodes: number;
  nodes_up: number;
  /** Whether authentication is enabled. Older versions omit it. */
  auth?: "on" | "off";
  materials: number;
  bytes: number;
  healing: { materials: number; copies: number; bytes_left: number; bytes_per_s: number; seconds_left?: number };
  /** Present during a rebalance. */
  rebalance?: { copies: number; bytes_left: number; seconds_left?: number };
}

export interface Level {
  width: number;
  height: number;
  downsample: number;
  tile_width: number;
  tile_height: number;
  columns: number;
  rows: number;
  compression: string;
  native: boolean;
}

export interface AssociatedImage {
  name: string;
  width: number;
  height: number;
  /** A path on the node. */
  url: string;
}

export interface SlideInfo {
  id: string;
  name: string;
  vendor: string;
  width: number;
  height: number;
  /** Micrometres per pixel. */
  mpp_x?: number;
  mpp_y?: number;
  objective_power?: number;
  /** Largest first. */
  levels: Level[];
  associated: AssociatedImage[];
  /** A path with `{level}`, `{col}` and `{row}`. */
  tiles: string;
}
