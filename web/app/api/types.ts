// JSON types for materials, slides and the cluster, under the names that the page uses.

import type * as Schema from "./generated.ts";

export type {
  Associated as AssociatedImage,
  Cluster,
  Coordinator,
  Drain,
  Level,
  Material,
  MaterialState,
  Node as StorageNode,
  NodeReport,
  Replica,
  ReplicaState,
  ScrubReport as Scrub,
  SlideInfo,
  Space,
  SpaceFiles,
} from "./generated.ts";

/** OpenAPI has no generics, so the description repeats this type for each kind of item. */
export interface Page<T> extends Omit<Schema.PageOfMaterial, "items"> {
  items: T[];
}
