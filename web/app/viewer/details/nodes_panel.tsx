// The storage nodes: availability, disk usage, load, and copies of the active slide.

import { currentReport, nodeStatus } from "../../administration/node_status.ts";
import type { Material, Replica, StorageNode } from "../../api/types.ts";
import { bytes, dotted, percent, plural } from "../../format.ts";
import { health, store } from "../../services.ts";
import { type Child, Chip, classes } from "../../ui/controls.tsx";

/** A node counts as serving the view if it responded within this time. */
const SERVES_MS = 10_000;

export function NodesPanel({ material }: { material: Material | undefined }): Child {
  const members = store.state.nodes.filter(({ lifecycle }) => lifecycle === "member").sort((a, b) => a.name.localeCompare(b.name, undefined, { numeric: true }));
  const rows = members.map((node) => nodeRow(node, material?.replicas.find((replica) => replica.node === node.id)));
  return <section class="panel" aria-label="Storage nodes"><h2>Storage nodes</h2><div class="nodes">{rows}</div></section>;
}

function nodeRow(node: StorageNode, replica: Replica | undefined): Child {
  const [{ id, name, url, zone, availability, scheduling }, report] = [node, currentReport(node)];
  const used = report ? 1 - report.disk_free / (report.disk_total || 1) : 0;
  const free = report && `${bytes(report.disk_free)} of ${bytes(report.disk_total)} free`;
  return (
    <div key={id} class={classes({ node: true, away: availability !== "up" })}>
      <div class="node-head">
        <span class={`dot ${{ up: "good", unreachable: "warn", down: "bad" }[availability]}`} title={availability} />
        <span class="node-name" title={dotted(id, url)}>{name}</span>
        <span class="muted">{dotted(zone, scheduling !== "active" && "takes no new work", availability !== "up" && availability)}</span>
        {replica && replicaChip(replica)}
      </div>
      {report && <div class={classes({ meter: true, full: used > 0.9 || report.disk_full })} role="img" aria-label={`Disk: ${free}`}><span style={{ width: `${used * 100}%` }} /></div>}
      <span class="node-figures">{dotted(free, plural(node.replicas, "copy", "copies"))}</span>
      {report && <span class="node-figures">CPU {percent(report.cpu)} · memory {percent(1 - report.memory_free / (report.memory_total || 1))}</span>}
      <div class="node-care">{nodeStatus(node, Date.now()).map(({ tone, text }) => <span><span class={`dot ${tone}`} />{text}</span>)}</div>
    </div>
  );
}

function replicaChip({ state, live, url }: Replica): Child {
  const serves = live && Date.now() - (health.lastSuccessMs(url) ?? -Infinity) < SERVES_MS;
  return <Chip tone={!live ? "bad" : state === "verified" ? "good" : "busy"} text={state !== "verified" ? state : serves ? "serves this view" : "holds this slide"} />;
}
