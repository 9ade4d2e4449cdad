// The storage nodes.

import type { Alerts } from "../api/generated.ts";
import { serverPages } from "../api/paging.ts";
import type { StorageNode } from "../api/types.ts";
import { age, count, dotted, localTime, percent } from "../format.ts";
import { api, store } from "../services.ts";
import { MenuButton } from "../slide_list/actions.tsx";
import { type Child, Chip } from "../ui/controls.tsx";
import { useLive } from "../ui/hooks.ts";
import { tableSection } from "../ui/sections.tsx";
import type { TableOptions } from "../ui/table.tsx";
import { addNode, nodesNeedKeys } from "./add_node.tsx";
import { WATCH_EVERY_MS } from "./layout.tsx";
import { ManualLink } from "../ui/manual_link.tsx";
import { nodeActions } from "./node_actions.tsx";
import { DiskLegend, IncomingCopies, NodeDisks } from "./node_disks.tsx";
import { currentReport, nodeStatus } from "./node_status.ts";
import { Placement } from "./placement.tsx";
import { Rebalancing } from "./rebalance.tsx";
import { Repair } from "./repair.tsx";

const AVAILABILITY = { up: ["good", "Up"], unreachable: ["warn", "Not responding"], down: ["bad", "Down"] } as const;

export function NodesPart(): Child {
  const alerts = useLive(() => api.get<Alerts>("/v1/alerts"), [], WATCH_EVERY_MS).value;
  const table: TableOptions<StorageNode> = {
    everyMs: WATCH_EVERY_MS,
    label: "Nodes",
    source: serverPages(api, "/v1/nodes"),
    id: ({ id }) => id,
    columns: [
      ["Name", ({ name, url, id, zone, version }) => lines(<strong>{name}</strong>, [url, dotted(id, zone, version)])],
      ["State", state],
      ["Disks", (node) => <NodeDisks node={node} />],
      ["Copies", ({ replicas, incoming = [] }) => <div>{count(replicas)}<IncomingCopies copies={incoming} /></div>],
      ["CPU", (node, report = currentReport(node)) => report && percent(report.cpu)],
      ["Actions", (node) => node.lifecycle === "member" && <MenuButton label={`Actions for ${node.name}`} actions={nodeActions(node)} />],
    ],
    empty: "No storage node has joined yet.",
  };
  const hint = "Maintenance lets you switch a node off for a while. Drain moves its data to other nodes.";
  const above = [<Repair evidence={alerts?.evidence ?? []} />, <p class="muted">{hint} <ManualLink page="scaling.md#adding-a-node">How to add a node</ManualLink></p>];
  return [<div class="node-table">{tableSection(table, [nodesNeedKeys() && ["Add a node", addNode]], above)}<DiskLegend /></div>, <Placement />, <Rebalancing />];
}

function state(node: StorageNode): Child {
  if (node.lifecycle === "removed") return "Removed";
  const [tone, label] = AVAILABILITY[node.availability];
  // A node keeps this time even when the other nodes have every copy.
  const isRepairDelayed = (store.state.cluster?.healing.waiting ?? 0) > 0;
  return lines(<Chip tone={tone} text={label} />, [
    node.scheduling === "cordoned" && "Takes no new work",
    node.availability !== "up" && node.seen_at && `Last heard ${age(node.seen_at, Date.now())}`,
    node.maintenance_until && `In maintenance until ${localTime(node.maintenance_until)}`,
    isRepairDelayed && node.repair_starts_at && `Repair starts ${localTime(node.repair_starts_at)}`,
    ...nodeStatus(node, Date.now()).map(({ text }) => text),
  ]);
}

function lines(first: Child, notes: Child[]): Child {
  return <div>{first}{notes.map((note) => note && <p class="muted">{note}</p>)}</div>;
}
