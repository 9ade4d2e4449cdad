// A node's disks as bars, and the copies that are on their way to it.

import type { Disk, DiskState, IncomingCopy } from "../api/generated.ts";
import type { StorageNode } from "../api/types.ts";
import { bytes, capitalise, dotted, duration, plainWords, plural } from "../format.ts";
import { type Child, Chip, ProgressBar } from "../ui/controls.tsx";
import { ManualLink } from "../ui/manual_link.tsx";
import { currentReport } from "./node_status.ts";

const COPIES_SHOWN_MAX = 3;

const TONES: Record<DiskState, string> = {
  working: "",
  full: "bad",
  slow: "warn",
  failing: "bad",
  draining: "busy",
  drained: "good",
  failed: "bad",
  unusable: "bad",
};

export function NodeDisks({ node }: { node: StorageNode }): Child {
  const report = currentReport(node);
  if (!report) return null;
  // A node of 0.9.0 reports only the sum.
  if (report.disks.length === 0) return `${bytes(report.disk_free)} free of ${bytes(report.disk_total)}`;
  return (
    <ul class="disks">
      {report.disks.map((disk) => (
        <DiskItem key={disk.folder} disk={disk} serial={serialOf(node, disk)} />
      ))}
    </ul>
  );
}

/** For a failed disk, only the cluster's record still has it. */
function serialOf(node: StorageNode, disk: Disk): string | undefined {
  if (disk.state !== "failed") return disk.serial;
  return node.lost_disks?.filter(({ folder }) => folder === disk.folder).at(-1)?.serial;
}

function DiskItem({ disk, serial }: { disk: Disk; serial: string | undefined }): Child {
  const { folder, state, problem, size, room, damaged } = disk;
  return (
    <li data-state={state}>
      <div class="disk-head">
        <span class="disk-folder">{folder}</span>
        <Chip tone={TONES[state]} text={state !== "working" && capitalise(state)} />
        <Chip tone="warn" text={damaged > 0 && `${plural(damaged, "copy", "copies")} damaged in 30 days`} />
        {size > 0 && <span class="disk-room">{`Room: ${bytes(room)} of ${bytes(size)}`}</span>}
      </div>
      <DiskBar disk={disk} />
      {problem && (
        <p class="muted">
          {`It ${plainWords(problem)}. `}
          {serial && `Serial number ${serial}. `}
          {state === "failed" && <ManualLink page="nodes.md#replacing-a-disk">How to replace it</ManualLink>}
        </p>
      )}
    </li>
  );
}

/** Copies come first, then all else that is no room: other programs' files, the reserve and unfinished transfers. */
function DiskBar({ disk: { size, stored, room, replicas } }: { disk: Disk }): Child {
  if (size === 0) return <span class="disk-bar" />;
  const other = Math.max(0, size - stored - room);
  const label = `${plural(replicas, "copy", "copies")}: ${bytes(stored)}. Other data and reserve: ${bytes(other)}. Room: ${bytes(room)}`;
  return (
    <span class="disk-bar" role="img" aria-label={label} title={label}>
      <span class="copies" style={{ width: `${(100 * stored) / size}%` }} />
      <span class="other" style={{ width: `${(100 * other) / size}%` }} />
    </span>
  );
}

export function DiskLegend(): Child {
  const part = (kind: string, text: string): Child => (
    <>
      <span class="disk-bar">
        <span class={kind} />
      </span>
      {text}
    </>
  );
  return (
    <p class="muted disk-legend">
      {part("copies", "Copies")}
      {part("other", "Other data and reserve")}
      {part("room", "Room")}
    </p>
  );
}

export function IncomingCopies({ copies }: { copies: IncomingCopy[] }): Child {
  if (copies.length === 0) return null;
  const item = ({ size, received, bytes_per_s: rate }: IncomingCopy): Child => (
    <li>
      <ProgressBar value={size > 0 ? received / size : 1} />
      <p class="muted">
        {dotted(`${bytes(received)} of ${bytes(size)}`, rate > 0 && duration((size - received) / rate))}
      </p>
    </li>
  );
  const largest = [...copies].sort((one, other) => other.size - one.size).slice(0, COPIES_SHOWN_MAX);
  return (
    <div class="incoming-copies">
      <Chip tone="busy" text={`${copies.length} on ${copies.length === 1 ? "its" : "their"} way here`} />
      <ul>{largest.map(item)}</ul>
    </div>
  );
}
