// The coordinators.

import type { AddCoordinator, Cluster, Coordinator } from "../api/generated.ts";
import { inputProblem } from "../api/problem.ts";
import { count, plural } from "../format.ts";
import { api } from "../services.ts";
import { Pending } from "../ui/actions.tsx";
import { type Child, Chip } from "../ui/controls.tsx";
import { confirm, openForm } from "../ui/dialog.tsx";
import { text } from "../ui/dialog_fields.tsx";
import { useLive } from "../ui/hooks.ts";
import { properties, Section, tableSection } from "../ui/sections.tsx";
import type { TableOptions } from "../ui/table.tsx";
import { WATCH_EVERY_MS } from "./layout.tsx";
import { ManualLink } from "../ui/manual_link.tsx";

export function CoordinatorsPart(): Child {
  const loaded = useLive(() => api.get<Cluster>("/v1/cluster"), [], WATCH_EVERY_MS);
  const cluster = loaded.value;
  if (!cluster) return <Pending of={loaded} />;
  const table: TableOptions<Coordinator> = {
    label: "Coordinators",
    source: cluster.coordinators,
    id: ({ id }) => String(id),
    columns: [
      ["Number", ({ id }) => String(id)],
      ["Address", ({ url }) => url],
      ["State", ({ leader, live }) => (leader ? "Leader" : live ? "Follower" : <Chip tone="bad" text="Not responding" />)],
      ["Behind by", ({ lag, live }) => live && lag !== undefined && plural(lag, "change")],
      ["Clock difference", ({ clock_offset_ms: offset, live }) => live && offset !== undefined && `${count(offset)} ms`],
    ],
    empty: "No coordinators.",
    ...(cluster.coordinators.length > 1 && { actions: (coordinator) => [["Remove", () => remove(coordinator)]] }),
  };
  const facts = properties({ Name: cluster.name, ID: cluster.id, Version: cluster.version, "Expiry is paused": cluster.expiry_paused });
  return [tableSection(table, [["Add a coordinator", add]]), <Section title="Cluster">{facts}</Section>];
}

function add(): Promise<unknown> {
  return openForm({
    title: "Add a coordinator",
    text: [<p>Start it first, with an empty data folder and a number that was never used. <ManualLink page="scaling.md#adding-and-removing-a-coordinator">How to start it</ManualLink></p>],
    fields: { id: text("Number"), url: text("Address", { type: "url", hint: "Such as http://coordinator-4:7400" }) },
    action: "Add",
    send: ({ id, url }) => {
      if (!/^\d{1,15}$/.test(id)) throw inputProblem("Number", `"${id}" is not a whole number`, "Enter the number that it was started with.");
      return api.post("/v1/coordinators", { id: Number(id), url: url.replace(/\/+$/, "") } satisfies AddCoordinator);
    },
  });
}

async function remove({ id, url }: Coordinator): Promise<unknown> {
  const path = `/v1/coordinators/${id}`;
  // Shows a refusal before the question is asked.
  await api.delete(`${path}?dry_run=true`);
  const effect = `Links to ${url} stop working, and the number cannot be used again.`;
  return confirm(`Remove coordinator ${id}?`, effect, "Remove", () => api.delete(path));
}
