// The storage nodes: which respond, and which have the active slide.

import { nodeStatus } from "../../administration/node_status.ts";
import type { Material, Replica, StorageNode } from "../../api/types.ts";
import { dotted } from "../../format.ts";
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
  const { id, name, url, zone, availability, scheduling } = node;
  const problems = nodeStatus(node, Date.now()).filter(({ tone }) => tone !== "quiet");
  return (
    <div key={id} class={classes({ node: true, away: availability !== "up" })}>
      <div class="node-head">
        <span class={`dot ${{ up: "good", unreachable: "warn", down: "bad" }[availability]}`} title={availability} />
        <span class="node-name" title={url}>{name}</span>
        <span class="muted">{dotted(zone, scheduling !== "active" && "takes no new work", availability !== "up" && availability)}</span>
        {replica && replicaChip(replica)}
      </div>
      {problems.length > 0 && <div class="node-care">{problems.map(({ tone, text }) => <span><span class={`dot ${tone}`} />{text}</span>)}</div>}
    </div>
  );
}

function replicaChip({ state, live, url }: Replica): Child {
  const serves = live && Date.now() - (health.lastSuccessMs(url) ?? -Infinity) < SERVES_MS;
  return <Chip tone={!live ? "bad" : state === "verified" ? "good" : "busy"} text={state !== "verified" ? state : serves ? "serves this view" : "holds this slide"} />;
}
