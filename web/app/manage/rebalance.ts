// Previews, starts, follows and stops a rebalance.

import type { Api } from "../api/api.ts";
import type { Cluster, NodeLevel, Rebalanced } from "../api/generated.ts";
import { localPages } from "../api/paging.ts";
import { problemText } from "../api/problem.ts";
import { h, setText, setVisible } from "../dom.ts";
import { bytes, duration, percent } from "../format.ts";
import { openForm, showMessage } from "../forms/form_dialog.ts";
import { actionButton } from "../tables/action.ts";
import { Table } from "../tables/table.ts";
import { type Context, section } from "./layout.ts";
import { describeAmount } from "./node_actions.ts";

const PATH = "/v1/cluster/rebalance";

export function rebalanceSection({ api, repeat }: Context): HTMLElement {
  const status = h("p", { class: "muted" });
  const show = ({ rebalance }: Cluster): void => {
    const left = rebalance?.seconds_left === undefined ? "" : `, ${duration(rebalance.seconds_left)} left`;
    setText(status, rebalance ? `${bytes(rebalance.bytes_left)} to move${left}.` : "Moves replicas until all nodes are equally full.");
    setVisible(start, !rebalance);
    setVisible(stop, rebalance !== undefined);
  };
  const update = (): Promise<void> => api.get<Cluster>("/v1/cluster").then(show, (thrown) => setText(status, problemText(thrown)));
  const start = actionButton(["Rebalance", () => previewAndStart(api)], update);
  const stop = actionButton(["Stop rebalancing", () => api.delete(PATH)], update);
  setVisible(stop, false);
  repeat(update);
  void update();
  return section("Rebalancing", [], undefined, status, h("div", { class: "actions" }, start, stop));
}

async function previewAndStart(api: Api): Promise<unknown> {
  const plan = await api.post<Rebalanced>(`${PATH}?dry_run=true`);
  const table = new Table<NodeLevel>({
    label: "Disk usage",
    source: localPages(() => plan.nodes),
    key: ({ node }) => node,
    columns: [
      ["Node", ({ name }) => name],
      ["Disk used now", ({ used }) => percent(used, 1)],
      ["Afterwards", (node) => percent(node.used_then, 1)],
    ],
    empty: "No node is up and active.",
  });
  const waits = plan.waits_for.length > 0;
  const text = [
    `${describeAmount(plan.to_move)} to move.`,
    !plan.evens_out && "The nodes will not be equally full: some replicas are too large or have no other place.",
    waits && `The rebalance waits for ${plan.waits_for.join(", ")}.`,
    table.element,
  ];
  if (plan.to_move.copies === 0 && !waits) return showMessage("Rebalance", ...text);
  return openForm({ title: "Rebalance", text, action: "Start", send: () => api.post(PATH) });
}
