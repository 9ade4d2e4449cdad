// A material's state in a few words and a colour.

import type { Material } from "../api/types.ts";
import { expiry, localTime, plural } from "../format.ts";
import { isAdministrator } from "../live/identity.ts";
import { sourceText } from "../api/sources.ts";

export type Tone = "good" | "busy" | "warn" | "bad" | "quiet";

export interface StateLine {
  tone: Tone;
  /** Empty if there is nothing to say. */
  text: string;
  /** 0 to 1 if known; absent if no transfer is in progress. */
  progress?: number | "unknown";
}

export function materialState(material: Material, showCopies = isAdministrator()): StateLine {
  const { state, population, population_live: live, content } = material;
  if (material.trashed_until !== undefined) return { tone: "quiet", text: "In the trash" };
  if (content?.kind === "unreadable") return { tone: "bad", text: "Cannot be shown" };
  if (sourceText(material) && state !== "degraded") return { tone: state === "unavailable" ? "warn" : "quiet", text: sourceText(material) };
  switch (state === "degraded" && !showCopies ? "ready" : state) {
    case "ready": {
      const copies = showCopies ? ` · ${plural(live, "copy", "copies")}` : "";
      if (content?.kind === "other") return { tone: "quiet", text: `Not a slide${copies}` };
      if (!content && !material.origin) return { tone: "quiet", text: `Not checked yet${copies}` };
      return { tone: "good", text: showCopies ? `Ready${copies}` : "" };
    }
    case "degraded": {
      const copying = material.replicas.some((replica) => replica.state === "copying" && replica.live);
      const text = `${copying ? "Copying" : "Degraded"} · ${live} of ${plural(population, "copy", "copies")}`;
      return copying ? { tone: "busy", text, progress: transferProgress(material, "copying") } : { tone: "warn", text };
    }
    case "receiving": {
      const check = material.replicas.find((replica) => replica.check)?.check;
      if (check) return { tone: check.startsWith("cannot") ? "warn" : "busy", text: `Uploaded · ${check}` };
      if (material.has_arrived) return { tone: "busy", text: "Uploaded · making the second copy", progress: transferProgress(material, "copying") };
      return { tone: "busy", text: "Uploading", progress: transferProgress(material, "receiving") };
    }
    case "unavailable":
      return { tone: "bad", text: "File unavailable" };
    case "archived":
      if (material.archive?.state !== "restoring") return { tone: "quiet", text: "Archived" };
      return { tone: material.archive.failing ? "warn" : "busy", text: "Restoring", progress: (material.archive.percent ?? 0) / 100 };
    case "deleting":
      return { tone: "quiet", text: "Being deleted" };
  }
}

function transferProgress(material: Material, state: "copying" | "receiving"): number | "unknown" {
  const offsets = material.replicas.filter((replica) => replica.state === state).map((replica) => replica.offset);
  const known = offsets.filter((offset) => offset !== undefined);
  if (known.length === 0 || material.size === 0) return "unknown";
  return Math.min(1, Math.max(...known) / material.size);
}

/** Its hold, or else its expiry. */
export function lifetimeText(material: Material, hidesReason: boolean): string {
  const { legal_hold: reason, keep_until: until } = material;
  if (reason !== undefined) return hidesReason ? "legal hold" : `legal hold: ${reason}`;
  return until !== undefined && Date.parse(until) > Date.now() ? `kept until ${localTime(until)}` : expiry(material, Date.now());
}
