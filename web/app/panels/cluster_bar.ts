// The cluster's health at a glance, in the bar on top.

import type { Cluster } from "../api/types.ts";
import { h, setVisible, setText } from "../dom.ts";
import { bytes, duration, plural } from "../format.ts";
import type { State, Store } from "../live/store.ts";
import type { Tone } from "./material_state.ts";
import { createUserMenu } from "./user_menu.ts";

export function createClusterBar(store: Store<State>, alerts: HTMLElement): HTMLElement {
  const text = h("span", { class: "health-text" });
  const dot = h("span", { class: "dot" });
  const health = h("div", { class: "health", role: "status" }, dot, text);
  const facts = h("div", { class: "health-facts" });
  const name = h("span", { class: "cluster-name" });
  store.watch(["cluster", "offline", "me"], ({ cluster, offline, me }) => {
    // Other users are only told about an outage.
    const summary = offline ? UNAVAILABLE : cluster && me?.administrator ? healthSummary(cluster) : undefined;
    setVisible(health, summary !== undefined);
    setText(text, summary?.text ?? "");
    dot.className = `dot ${summary?.tone ?? "quiet"}`;
    health.title = offline ? `${offline.title}: ${offline.detail}` : (summary?.text ?? "");
    setVisible(facts, summary !== undefined && !offline);
    if (!cluster) return;
    setText(name, cluster.name);
    const live = cluster.coordinators.filter((coordinator) => coordinator.live).length;
    const parts = [
      `${cluster.nodes_up}/${plural(cluster.nodes, "node")}`,
      `${live}/${plural(cluster.coordinators.length, "coordinator")}`,
      `${plural(cluster.materials, "file")}, ${bytes(cluster.bytes)}`,
    ];
    if (cluster.auth === "off") parts.unshift("No login needed: everybody who reaches this page sees everything");
    facts.title = parts.join(" · ");
    setText(facts, facts.title);
  });
  return h("div", { class: "cluster" }, name, alerts, health, facts, createUserMenu(store));
}

interface HealthSummary {
  tone: Tone;
  text: string;
}

const UNAVAILABLE: HealthSummary = { tone: "bad", text: "Reconnecting …" };

/** Reports the most severe condition. */
export function healthSummary(cluster: Cluster): HealthSummary {
  const { coordinators, healing } = cluster;
  const nodesOffline = cluster.nodes - cluster.nodes_up;
  const live = coordinators.filter((coordinator) => coordinator.live).length;
  if (!coordinators.some((coordinator) => coordinator.leader && coordinator.live)) {
    return { tone: "bad", text: "No leader: changes are temporarily unavailable" };
  }
  if (healing.materials > 0) {
    const left = healing.seconds_left === undefined ? "" : `, ${duration(healing.seconds_left)}`;
    const bytesLeft = healing.bytes_left > 0 ? `: ${bytes(healing.bytes_left)} to copy${left}` : "";
    const away = nodesOffline > 0 ? `${plural(nodesOffline, "node")} offline, ` : "";
    const verb = healing.copies > 0 ? "repairing" : "waiting to repair";
    return { tone: healing.copies > 0 ? "busy" : "warn", text: capitalise(`${away}${verb} ${plural(healing.materials, "file")}${bytesLeft}`) };
  }
  if (nodesOffline > 0) return { tone: "warn", text: `${plural(nodesOffline, "node")} of ${cluster.nodes} ${nodesOffline === 1 ? "is" : "are"} not responding` };
  if (live < coordinators.length) {
    const away = coordinators.length - live;
    return { tone: "warn", text: `${plural(away, "coordinator")} ${away === 1 ? "is" : "are"} not responding` };
  }
  if (cluster.rebalance) {
    const { bytes_left, seconds_left } = cluster.rebalance;
    const left = seconds_left === undefined ? "" : `, ${duration(seconds_left)}`;
    return { tone: "busy", text: `Rebalancing: ${bytes(bytes_left)} to move${left}` };
  }
  if (cluster.nodes === 0) return { tone: "warn", text: "No storage node has joined yet" };
  return { tone: "good", text: "Healthy" };
}

function capitalise(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}
