// How far the repair of missing copies has come, in a few words.

import type { Healing } from "../api/generated.ts";
import { bytes, duration, plural } from "../format.ts";

/** The danger first, and then what is done about it. Only for a repair that has files left. */
export function repairText(healing: Healing, nowMs: number): string {
  // Nothing can be copied from a file that nobody reads, so the repair says nothing about it.
  if (healing.unreadable > 0) return `${plural(healing.unreadable, "file")} cannot be read`;
  return `${danger(healing)}. ${progress(healing, nowMs)}`;
}

/** For a drain that has files left. They have all their copies meanwhile. */
export function drainText({ to_drain: left }: Healing): string {
  return `Draining: ${plural(left, "file")} left to move`;
}

function danger({ materials, single_copy: single }: Healing): string {
  if (single === 0) return `${plural(materials, "file lacks", "files lack")} a copy`;
  if (single >= materials) return `${plural(single, "file has", "files have")} one copy`;
  return `${plural(materials, "file lacks", "files lack")} a copy, and ${plural(single, "has", "have")} only one`;
}

function progress(healing: Healing, nowMs: number): string {
  if (healing.copies > 0) {
    const left = healing.seconds_left === undefined ? "" : `, ${duration(healing.seconds_left)}`;
    return healing.bytes_left > 0 ? `Repairing: ${bytes(healing.bytes_left)} to copy${left}` : "Repairing";
  }
  if (healing.waiting > 0 && healing.repair_starts_at) {
    return `Repair starts in ${duration((Date.parse(healing.repair_starts_at) - nowMs) / 1000)}`;
  }
  return "Waiting to repair";
}
