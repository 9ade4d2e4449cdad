// Operations on a node. Those that move or lose data first show the server's dry run.

import type { Amount, BeginMaintenance, Maintained, NoPlace, Operated } from "../api/generated.ts";
import { inputProblem } from "../api/problem.ts";
import type { StorageNode } from "../api/types.ts";
import { bytes, count, duration, failureText, plainWords, plural } from "../format.ts";
import { api } from "../services.ts";
import type { Actions } from "../ui/actions.tsx";
import type { Child } from "../ui/controls.tsx";
import { openForm } from "../ui/dialog.tsx";
import { amount, fixed, HOUR_S, text } from "../ui/dialog_fields.tsx";
import { properties } from "../ui/sections.tsx";

const NO_PLACE: Record<NoPlace, string> = {
  no_node: "there is no other active node without a copy. Add a node",
  no_room: "no other node has enough free space. Add a node or delete files",
  no_source: "no node that has them is reachable. Start that node",
};

export function describeAmount({ copies, bytes: size }: Amount): string {
  return copies === 0 ? "Nothing" : `${plural(copies, "copy", "copies")}, ${bytes(size)}`;
}

export function nodeActions(node: StorageNode): Actions {
  if (node.lifecycle === "removed") return [];
  const path = `/v1/nodes/${node.id}`;
  const { scheduling, name } = node;
  return [
    scheduling === "active"
      ? ["Stop new work", () => api.post(`${path}/cordon`)]
      : [scheduling === "draining" ? "Stop draining" : "Allow new work", () => api.post(`${path}/uncordon`)],
    node.maintenance_until
      ? ["End maintenance", () => api.delete(`${path}/maintenance`)]
      : ["Maintenance", () => startMaintenance(`${path}/maintenance`, name)],
    scheduling !== "draining" && ["Drain", () => drain(`${path}/drain`, name)],
    ["Remove", () => remove(`${path}/remove`, name)],
  ];
}

async function startMaintenance(path: string, name: string): Promise<unknown> {
  const plan = await api.post<Maintained>(`${path}?dry_run=true`, { for_s: HOUR_S } satisfies BeginMaintenance);
  const force = plan.danger !== undefined;
  return openForm({
    title: `Maintenance of ${name}`,
    text: [
      "The node gets no new work, and its absence starts no repair. Files that only it has are copied while it is still up.",
      properties({ "Only on its machine": describeAmount(plan.only_here), "Uploads in progress": count(plan.uploads) }),
      plan.danger !== undefined && <p class="bad">Not safe: {plainWords(plan.danger)}.</p>,
    ],
    fields: { for_s: amount("Duration (hours)", HOUR_S, 1, 720) },
    action: force ? "Start anyway" : "Start maintenance",
    danger: force,
    send: (values) => api.post(`${path}?force=${force}`, values satisfies BeginMaintenance),
  });
}

async function drain(path: string, name: string): Promise<unknown> {
  const plan = await api.post<Operated>(`${path}?dry_run=true`);
  return openForm({
    title: `Drain ${name}?`,
    text: ["Its data moves to other nodes and stays readable. You can stop at any time.", ...preview(plan)],
    action: "Drain",
    send: () => api.post(path),
  });
}

async function remove(path: string, name: string): Promise<unknown> {
  const plan = await api.post<Operated>(`${path}?dry_run=true`);
  const force = plan.refusal !== undefined;
  const hint = `Files that only this node has will be lost. Drain it first, or type ${name} to remove it anyway`;
  return openForm({
    title: `Remove ${name}?`,
    text: ["The node leaves the cluster permanently.", ...preview(plan)],
    fields: { typed: force ? text("Name of the node", { hint }) : fixed(name) },
    action: force ? "Remove anyway" : "Remove",
    danger: true,
    send: ({ typed }) => {
      if (typed !== name) throw inputProblem("The node was not removed", "the name does not match", `Type ${name}.`);
      return api.post(`${path}?force=${force}`);
    },
  });
}

function preview({ departure, refusal, warnings: ofPlacement = [] }: Operated): Child[] {
  const warnings = (departure?.unplaced ?? []).map(({ amount, why }) => `${describeAmount(amount)} cannot be moved: ${NO_PLACE[why]}.`);
  warnings.push(...ofPlacement.map((warning) => `${warning}.`));
  if (refusal !== undefined) warnings.push(failureText(refusal));
  return [
    departure &&
      properties({
        "On this node": describeAmount(departure.held),
        "Only on this node": describeAmount(departure.only_here),
        "To copy": describeAmount(departure.to_copy),
        "Free on other nodes": bytes(departure.room),
        "Uploads in progress": count(departure.uploads),
        "Estimated time": departure.seconds === undefined ? undefined : duration(departure.seconds),
      }),
    ...warnings.map((warning) => <p class="bad">{plainWords(warning)}</p>),
  ];
}
