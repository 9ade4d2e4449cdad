// The cluster's health in a few words.

import { drainText, repairText } from "../administration/repair_status.ts";
import type { Cluster } from "../api/types.ts";
import type { Tone } from "../files/material_state.ts";
import { bytes, duration, plural } from "../format.ts";

interface HealthSummary {
  tone: Tone;
  text: string;
}

/** Reports the most severe condition. */
export function healthSummary(cluster: Cluster): HealthSummary {
  const { coordinators, healing } = cluster;
  const nodesOffline = cluster.nodes - cluster.nodes_up;
  const live = coordinators.filter((coordinator) => coordinator.live).length;
  if (!coordinators.some((coordinator) => coordinator.leader && coordinator.live)) {
    return { tone: "bad", text: "No leader: changes are temporarily unavailable" };
  }
  if (healing.unreadable > 0) return { tone: "bad", text: repairText(healing, Date.now()) };
  if (healing.materials > 0) {
    return { tone: healing.copies > 0 ? "busy" : "warn", text: repairText(healing, Date.now()) };
  }
  if (nodesOffline > 0) return { tone: "warn", text: `${plural(nodesOffline, "node")} of ${cluster.nodes} ${nodesOffline === 1 ? "is" : "are"} not responding` };
  if (live < coordinators.length) {
    const away = coordinators.length - live;
    return { tone: "warn", text: `${plural(away, "coordinator")} ${away === 1 ? "is" : "are"} not responding` };
  }
  if (healing.to_drain > 0) return { tone: "busy", text: drainText(healing) };
  if (cluster.rebalance) {
    const { bytes_left, seconds_left } = cluster.rebalance;
    const left = seconds_left === undefined ? "" : `, ${duration(seconds_left)}`;
    return { tone: "busy", text: `Rebalancing: ${bytes(bytes_left)} to move${left}` };
  }
  if (cluster.nodes === 0) return { tone: "warn", text: "No storage node has joined yet" };
  return { tone: "good", text: "Healthy" };
}
