// The storage nodes.

import { serverPages } from "../api/paging.ts";
import type { StorageNode } from "../api/types.ts";
import { type Child, h } from "../dom.ts";
import { bytes, count, localTime, percent } from "../format.ts";
import { nodeStatus } from "../panels/node_status.ts";
import { Table } from "../tables/table.ts";
import { type Context, section } from "./layout.ts";
import { nodeActions } from "./node_actions.ts";
import { placementSection } from "./placement.ts";
import { rebalanceSection } from "./rebalance.ts";

const AVAILABILITY = { up: ["good", "Up"], unreachable: ["warn", "Not responding"], down: ["bad", "Down"] } as const;

export function nodesPart(context: Context): Child[] {
  const table = new Table<StorageNode>({
    label: "Nodes",
    source: serverPages(context.api, "/v1/nodes"),
    key: ({ id }) => id,
    columns: [
      ["Name", ({ name }) => name],
      ["Address", ({ url, id, zone, version }) => lines(url, [[id, zone, version].filter(Boolean).join(" · ")])],
      ["State", state],
      ["Free disk", ({ report }) => report && `${bytes(report.disk_free)} of ${bytes(report.disk_total)}`],
      ["Replicas", ({ replicas }) => count(replicas)],
      ["CPU", ({ report }) => report && percent(report.cpu)],
    ],
    empty: "No storage node has joined yet.",
    actions: (node) => nodeActions(context.api, node),
  });
  context.repeat(() => table.reload());
  const hint = "Cordon stops new work on a node. Maintenance lets you switch it off for a while. Drain moves its data to other nodes.";
  const nodes = section("Nodes", [], undefined, h("p", { class: "muted" }, hint), table.element);
  return [nodes, placementSection(context), rebalanceSection(context)];
}

function state(node: StorageNode): Child {
  if (node.lifecycle === "removed") return "Removed";
  const [tone, label] = AVAILABILITY[node.availability];
  return lines(h("span", { class: `chip ${tone}` }, label), [
    node.scheduling === "cordoned" && "Cordoned",
    node.maintenance_until && `In maintenance until ${localTime(node.maintenance_until)}`,
    node.repair_starts_at && `Repair starts ${localTime(node.repair_starts_at)}`,
    ...nodeStatus(node, Date.now()).map(({ text }) => text),
  ]);
}

function lines(first: Child, notes: Child[]): HTMLElement {
  return h("div", {}, first, ...notes.map((note) => note && h("p", { class: "muted" }, note)));
}
