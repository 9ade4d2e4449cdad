// What the page needs to know about a file that lies in a source.

import type { Material, Replica } from "./types.ts";

export type Holder = Pick<Replica, "url" | "state" | "live">;

const WHY_OFFLINE = {
  present: "No server reaches the folder or bucket that has its file.",
  missing: "Its file is missing in the folder or bucket.",
  changed: "Its file has other contents now, which are listed as a new slide.",
};

/** The replicas, and the nodes that serve the file from its source. */
export function holdersOf({ replicas, source }: Material): Holder[] {
  const readers = (source?.readers ?? []).map((url): Holder => ({ url, state: "verified", live: true }));
  return [...replicas, ...readers];
}

export function whyOffline({ source, state }: Material): string | undefined {
  return state === "unavailable" && source?.is_only_copy ? WHY_OFFLINE[source.state] : undefined;
}

/** Empty unless the file depends on its source alone. */
export function sourceText(material: Material): string {
  const { source } = material;
  if (!source?.is_only_copy) return "";
  if (whyOffline(material)) return source.state === "changed" ? "Offline · file has changed" : "Offline";
  return source.is_verified ? "In its source only" : "In its source only · not yet verified";
}

export function deletionInSource(files: Material[]): string {
  return files.some(({ source }) => source) ? "A file in a source stays there, so deleting frees nothing." : "";
}
