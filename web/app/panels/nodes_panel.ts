// The storage nodes: availability, disk usage, load, and replicas of the open slide.

import type { Replica, StorageNode } from "../api/types.ts";
import { KeyedList, h, setVisible, setText } from "../dom.ts";
import { bytes, percent, plural } from "../format.ts";
import type { State, Store } from "../live/store.ts";
import type { NodeHealth } from "../pixels/replicas.ts";
import { nodeStatus } from "./node_status.ts";

/** A node counts as serving the view if it responded within this time. */
const SERVES_MS = 10_000;

export function createNodesPanel(store: Store<State>, health: NodeHealth): HTMLElement {
  const rows = h("div", { class: "nodes" });
  const note = h("p", { class: "muted" }, "No storage node has joined yet.");
  const list = new KeyedList<StorageNode, NodeRow>(rows, (node) => node.id, () => new NodeRow(store, health));
  store.watch(["nodes", "material"], ({ nodes, cluster }) => {
    const members = nodes.filter((node) => node.lifecycle === "member");
    members.sort((a, b) => a.name.localeCompare(b.name, undefined, { numeric: true }));
    list.show(members);
    setVisible(note, cluster !== undefined && members.length === 0);
  });
  return h("section", { class: "panel admin-only", "aria-label": "Storage nodes" }, h("h2", {}, "Storage nodes"), rows, note);
}

class NodeRow {
  readonly element: HTMLElement;
  private readonly dot = h("span", { class: "dot" });
  private readonly name = h("span", { class: "node-name" });
  private readonly zone = h("span", { class: "muted" });
  private readonly holds = h("span", { class: "chip" });
  private readonly diskFill = h("span");
  private readonly disk = h("div", { class: "meter", role: "img" }, this.diskFill);
  private readonly diskText = h("span", { class: "node-figures" });
  private readonly figures = h("span", { class: "node-figures" });
  private readonly status = h("div", { class: "node-care" });

  constructor(private readonly store: Store<State>, private readonly health: NodeHealth) {
    const head = h("div", { class: "node-head" }, this.dot, this.name, this.zone, this.holds);
    this.element = h("div", { class: "node" }, head, this.disk, this.diskText, this.figures, this.status);
  }

  update(node: StorageNode): void {
    const { report, availability } = node;
    const label = { up: "up", unreachable: "unreachable", down: "down" }[availability];
    this.dot.className = `dot ${{ up: "good", unreachable: "warn", down: "bad" }[availability]}`;
    this.dot.title = label;
    this.element.classList.toggle("away", availability !== "up");
    setText(this.name, node.name);
    this.name.title = `${node.id} · ${node.url}`;
    const scheduling = node.scheduling === "active" ? undefined : node.scheduling;
    setText(this.zone, [node.zone, scheduling, availability === "up" ? undefined : label].filter(Boolean).join(" · "));
    this.showReplica(this.store.state.material?.replicas.find((replica) => replica.node === node.id));

    const lines = nodeStatus(node, Date.now());
    this.status.replaceChildren(...lines.map(({ tone, text }) => h("span", {}, h("span", { class: `dot ${tone}` }), text)));
    setVisible(this.status, lines.length > 0);

    setVisible(this.disk, report !== undefined);
    setVisible(this.diskText, report !== undefined);
    if (!report) {
      setText(this.figures, `${plural(node.replicas, "replica")} · no report yet`);
      return;
    }
    const used = report.disk_total > 0 ? 1 - report.disk_free / report.disk_total : 0;
    this.diskFill.style.width = `${used * 100}%`;
    this.disk.classList.toggle("full", used > 0.9 || report.disk_full === true);
    const text = `${bytes(report.disk_free)} of ${bytes(report.disk_total)} free`;
    this.disk.setAttribute("aria-label", `Disk: ${text}`);
    setText(this.diskText, `${text} · ${plural(node.replicas, "replica")}`);
    this.diskText.title = `${bytes(report.stored)} of materials`;
    const memory = report.memory_total > 0 ? 1 - report.memory_free / report.memory_total : 0;
    setText(this.figures, `CPU ${percent(report.cpu)} · memory ${percent(memory)}`);
  }

  private showReplica(replica: Replica | undefined): void {
    setVisible(this.holds, replica !== undefined);
    if (!replica) return;
    const verified = replica.state === "verified";
    const serves = Date.now() - (this.health.lastSuccessMs(replica.url) ?? -Infinity) < SERVES_MS;
    const text = verified ? (serves && replica.live ? "serves this view" : "holds this slide") : replica.state;
    setText(this.holds, text);
    this.holds.className = `chip ${!replica.live ? "bad" : verified ? "good" : "busy"}`;
  }
}
