// The coordinators.

import type { Api } from "../api/api.ts";
import type { AddCoordinator, Cluster, Coordinator } from "../api/generated.ts";
import { localPages } from "../api/paging.ts";
import { inputProblem } from "../api/problem.ts";
import { type Child, h, renderIfChanged } from "../dom.ts";
import { count, plural } from "../format.ts";
import { confirm, openForm } from "../forms/form_dialog.ts";
import { text } from "../forms/dialog_fields.ts";
import { Table } from "../tables/table.ts";
import { type Context, properties, section } from "./layout.ts";

export function coordinatorsPart({ api, repeat }: Context): Child[] {
  const summary = h("div");
  const load = async (): Promise<Coordinator[]> => {
    const cluster = await api.get<Cluster>("/v1/cluster");
    const facts = { Name: cluster.name, ID: cluster.id, Version: cluster.version, "Expiry is paused": cluster.expiry_paused };
    renderIfChanged(summary, facts, () => [properties(facts)]);
    return cluster.coordinators;
  };
  const table = new Table<Coordinator>({
    label: "Coordinators",
    source: localPages(load),
    key: ({ id }) => String(id),
    columns: [
      ["Number", ({ id }) => String(id)],
      ["Address", ({ url }) => url],
      ["State", ({ leader, live }) => (leader ? "Leader" : live ? "Follower" : h("span", { class: "chip bad" }, "Not responding"))],
      ["Behind by", ({ lag }) => lag !== undefined && plural(lag, "change")],
      ["Clock difference", ({ clock_offset_ms: offset }) => offset !== undefined && `${count(offset)} ms`],
    ],
    empty: "No coordinators.",
    actions: (coordinator) => [["Remove", () => remove(api, coordinator)]],
  });
  repeat(() => table.reload());
  return [
    section("Coordinators", [["Add a coordinator", () => add(api)]], () => table.reload(), table.element),
    section("Cluster", [], undefined, summary),
  ];
}

function add(api: Api): Promise<unknown> {
  return openForm({
    title: "Add a coordinator",
    text: ["Start it first, with an empty data folder and a number that was never used."],
    fields: { id: text("Number"), url: text("Address", { type: "url", hint: "Such as http://coordinator-4:7400" }) },
    action: "Add",
    send: ({ id, url }) => {
      if (!/^\d{1,15}$/.test(id)) throw inputProblem("Number", `"${id}" is not a whole number`, "Enter the coordinator's --id.");
      return api.post("/v1/coordinators", { id: Number(id), url: url.replace(/\/+$/, "") } satisfies AddCoordinator);
    },
  });
}

async function remove(api: Api, { id, url }: Coordinator): Promise<unknown> {
  const path = `/v1/coordinators/${id}`;
  // Shows a refusal before the question is asked.
  await api.delete(`${path}?dry_run=true`);
  const effect = `Links to ${url} stop working, and the number cannot be used again.`;
  return confirm(`Remove coordinator ${id}?`, effect, "Remove", () => api.delete(path));
}
