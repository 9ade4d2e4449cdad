// Whether all is well, and for how long: alerts, free space, a day's work, and the checks behind the answer.

import type { Alert, Alerts, Evidence } from "../api/generated.ts";
import { age, bytes, count, localTime, plural } from "../format.ts";
import { api, store } from "../services.ts";
import { Pending } from "../ui/actions.tsx";
import { type Child, Chip, Disclosure } from "../ui/controls.tsx";
import { useLive } from "../ui/hooks.ts";
import { properties, Section } from "../ui/sections.tsx";
import { type Column, Table } from "../ui/table.tsx";
import { Advice } from "./advice.tsx";
import { FirstDay } from "./first_day.tsx";
import { WATCH_EVERY_MS } from "./layout.tsx";
import { ManualLink } from "../ui/manual_link.tsx";
import { Repair } from "./repair.tsx";
import { TEST_MESSAGE } from "./test_message.tsx";
import { TrendCharts } from "./trend_charts.tsx";

const STATES: Record<Alert["state"], string> = { pending: "New", active: "Active", ending: "Resolved" };

const RESULTS: Record<Evidence["state"], [label: string, tone: string]> = {
  failed: ["Failed", "bad"],
  unknown: ["Unknown", "warn"],
  not_set_up: ["Not set up", ""],
  good: ["Good", "good"],
};

const ALERT_COLUMNS: Column<Alert>[] = [
  ["Problem", ({ summary }) => <Advice text={summary} />],
  ["What to do", ({ remedy }) => <Advice text={remedy} />],
  ["Since", ({ since }) => localTime(since)],
  ["State", ({ state }) => STATES[state]],
];
const CHECK_COLUMNS: Column<Evidence>[] = [
  ["Finding", ({ state, summary, remedy }) => <Advice text={state === "not_set_up" ? `${summary}. ${remedy}` : summary} />],
  ["Result", ({ state }) => <Chip tone={RESULTS[state][1]} text={RESULTS[state][0]} />],
  ["Seen", ({ seen_at }) => (seen_at ? age(seen_at, Date.now()) : "never")],
];

export function Overview(): Child {
  const loaded = useLive(() => api.get<Alerts>("/v1/alerts"), [], WATCH_EVERY_MS);
  if (!loaded.value) return <Section title={loaded.error ? "The cluster's state is unknown." : "Checking …"}><Pending of={loaded} /></Section>;
  const { items, evidence = [], recipients } = loaded.value;
  const problems = items.filter(({ state }) => state !== "ending").length;
  const good = evidence.filter(({ state }) => state === "good");
  const others = evidence.filter(({ state }) => state !== "good");
  const checks = (label: string, rows: Evidence[]): Child => <div class="advised"><Table label={label} source={rows} id={({ topic, subject }) => `${topic} ${subject}`} columns={CHECK_COLUMNS} empty="" /></div>;
  const isKnown = evidence.length > 0 && evidence.every(({ state }) => state !== "unknown");
  const verdict = problems > 0 ? `${plural(problems, "problem needs", "problems need")} you.` : isKnown ? "All is well." : "No problem was found, but not everything is known.";
  return (
    <>
      <Section title={verdict} buttons={[recipients > 0 && TEST_MESSAGE]}>
        <Repair evidence={evidence} />
        {items.length > 0 && <div class="advised"><Table label="Alerts" source={items} id={({ kind, subject }) => `${kind} ${subject}`} columns={ALERT_COLUMNS} empty="" /></div>}
        <p class="muted">{recipients > 0 ? `Messages go to ${plural(recipients, "recipient")}.` : "Nobody gets a message about alerts."} <ManualLink page="alerts.md#recipients">How to name recipients</ManualLink></p>
        <TrendCharts />
      </Section>
      <FirstDay />
      <Section title="Checks">
        {others.length > 0 && checks("Checks", others)}
        {good.length > 0 && <Disclosure kind="versions" title={`${plural(good.length, "check is", "checks are")} good`}>{checks("Good checks", good)}</Disclosure>}
      </Section>
      <Size />
    </>
  );
}

function Size(): Child {
  const { cluster } = store.state;
  if (!cluster) return null;
  const live = cluster.coordinators.filter(({ live }) => live).length;
  const facts = properties({
    Files: `${count(cluster.materials)}, with ${bytes(cluster.bytes)}`,
    "Nodes that respond": `${cluster.nodes_up} of ${cluster.nodes}`,
    "Coordinators that respond": `${live} of ${cluster.coordinators.length}`,
  });
  return <Section title="Cluster">{facts}</Section>;
}
