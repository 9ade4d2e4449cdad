// A node's status lines: disk problems, drain progress and scrub progress.

import type { NodeReport, StorageNode } from "../api/types.ts";
import type { Tone } from "../files/material_state.ts";
import { age, bytes, duration, percent, plural } from "../format.ts";

export interface StatusLine {
  tone: Tone;
  text: string;
}

/** The last report of a node that is not up says nothing about now. */
export function currentReport({ availability, report }: StorageNode): NodeReport | undefined {
  return availability === "up" ? report : undefined;
}

/** The most severe line comes first, and the scrub last. */
export function nodeStatus(node: StorageNode, now: number): StatusLine[] {
  const lines: StatusLine[] = [];
  const [report, { drain }] = [currentReport(node), node];
  if (report?.disk_full) {
    lines.push({ tone: "bad", text: "Disk full: cannot accept uploads or copies" });
  }
  if (report?.damaged) {
    lines.push({ tone: "warn", text: `${plural(report.damaged, "copy", "copies")} damaged, repair in progress` });
  }
  if (node.scheduling === "draining" && drain) {
    const remaining = [
      drain.copies > 0 ? `${plural(drain.copies, "copy", "copies")}, ${bytes(drain.bytes_left)}` : "",
      drain.uploads > 0 ? plural(drain.uploads, "upload") : "",
      drain.runs > 0 ? plural(drain.runs, "run") : "",
    ].filter(Boolean);
    const left = drain.seconds_left === undefined ? "" : ` · ${duration(drain.seconds_left)}`;
    const done = remaining.length === 0;
    lines.push(
      done
        ? { tone: "good", text: "Drained: nothing is left here" }
        : { tone: "busy", text: `Draining: ${remaining.join(", ")} left${left}` },
    );
  }
  const scrub = report?.scrub;
  if (scrub) {
    const all = scrub.read + scrub.left;
    const text = scrub.finished_at
      ? `Data verified ${age(scrub.finished_at, now)}`
      : `Verifying data: ${percent(all > 0 ? scrub.read / all : 0)}`;
    lines.push({ tone: "quiet", text });
  }
  return lines;
}
