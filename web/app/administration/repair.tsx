// What the loss of a node means for the files: the danger, the repair's progress, and its end.

import { useRef } from "preact/hooks";
import type { Evidence } from "../api/generated.ts";
import { store } from "../services.ts";
import { type Child, ProgressBar } from "../ui/controls.tsx";
import { drainText, repairText } from "./repair_status.ts";

/** `evidence` has the checks of `/v1/alerts`. */
export function Repair({ evidence }: { evidence: Evidence[] }): Child {
  const { cluster } = store.state;
  // The server tells only what is left, so the bar begins with the most that this screen has seen.
  const mostBytes = useRef(0);
  if (!cluster) return null;
  const { healing } = cluster;
  if (healing.materials > 0) {
    mostBytes.current = Math.max(mostBytes.current, healing.bytes_left);
    return (
      <div class="repair" role="status">
        <strong>{repairText(healing, Date.now())}.</strong>
        {healing.copies > 0 && healing.unreadable === 0 && (
          <ProgressBar value={1 - healing.bytes_left / (mostBytes.current || 1)} />
        )}
      </div>
    );
  }
  mostBytes.current = 0;
  if (healing.to_drain > 0)
    return (
      <div class="repair" role="status">
        <strong>{drainText(healing)}.</strong>
      </div>
    );
  if (cluster.nodes_up === cluster.nodes) return null;
  // The figures still count the copies on a node that has only just gone silent. The check does not.
  const isWhole = evidence.some(({ topic, state }) => topic === "replicas" && state === "good");
  return (
    <div class="repair" role="status">
      <strong>
        {isWhole
          ? "Repaired: every file has all its copies on the other nodes."
          : "A node does not respond, so some files may have fewer copies than they should."}
      </strong>
    </div>
  );
}
