// Previews, starts, follows and stops a rebalance.

import type { Cluster, NodeLevel, Rebalanced } from "../api/generated.ts";
import { bytes, duration, percent } from "../format.ts";
import { nodeName } from "../runs/run_parts.tsx";
import { api } from "../services.ts";
import type { Child } from "../ui/controls.tsx";
import { openForm, showMessage } from "../ui/dialog.tsx";
import { useLive } from "../ui/hooks.ts";
import { Section } from "../ui/sections.tsx";
import { Table, type TableOptions } from "../ui/table.tsx";
import { WATCH_EVERY_MS } from "./layout.tsx";
import { describeAmount } from "./node_actions.tsx";

const PATH = "/v1/cluster/rebalance";

export function Rebalancing(): Child {
  const { rebalance } = useLive(() => api.get<Cluster>("/v1/cluster"), [], WATCH_EVERY_MS).value ?? {};
  const left = rebalance?.seconds_left === undefined ? "" : `, ${duration(rebalance.seconds_left)} left`;
  return (
    <Section title="Rebalancing" buttons={[rebalance ? ["Stop rebalancing", () => api.delete(PATH)] : ["Rebalance", previewAndStart]]}>
      <p class="muted">{rebalance ? `${bytes(rebalance.bytes_left)} to move${left}.` : "Moves copies until all nodes are equally full."}</p>
    </Section>
  );
}

export async function previewAndStart(): Promise<unknown> {
  const plan = await api.post<Rebalanced>(`${PATH}?dry_run=true`);
  const table: TableOptions<NodeLevel> = {
    label: "Disk usage",
    source: plan.nodes,
    id: ({ node }) => node,
    columns: [
      ["Node", ({ name }) => name],
      ["Disk used now", ({ used }) => percent(used, 1)],
      ["Afterwards", (node) => percent(node.used_then, 1)],
    ],
    empty: "No node is up and active.",
  };
  const waits = plan.waits_for.length > 0;
  const text = [
    `${describeAmount(plan.to_move)} to move.`,
    !plan.evens_out && "The nodes will not be equally full: some copies are too large or have no other place.",
    waits && `The rebalance waits for ${plan.waits_for.map(nodeName).join(", ")}.`,
    <Table {...table} />,
  ];
  if (plan.to_move.copies === 0 && !waits) return showMessage("Rebalance", ...text);
  return openForm({ title: "Rebalance", text, action: "Start", send: () => api.post(PATH) });
}
