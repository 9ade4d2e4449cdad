// The problems that need an administrator, with their remedies, and the evidence behind them.

import type { Alert, Alerts, Evidence } from "../api/generated.ts";
import { localPages } from "../api/paging.ts";
import { type Child, h, setText } from "../dom.ts";
import { age, localTime, plural } from "../format.ts";
import { Table } from "../tables/table.ts";
import { type Context, section } from "./layout.ts";

const STATES: Record<Alert["state"], string> = { pending: "New", active: "Active", ending: "Resolved" };
const RESULTS: Record<Evidence["state"], [label: string, tone: string]> = {
  failed: ["Failed", "bad"],
  unknown: ["Unknown", "warn"],
  not_set_up: ["Not set up", ""],
  good: ["Good", "good"],
};

function verdict({ items, evidence = [] }: Alerts): string {
  if (items.some(({ state }) => state !== "ending")) return "";
  const isKnown = evidence.length > 0 && evidence.every(({ state }) => state !== "unknown");
  return isKnown ? "All is well." : "No problem was found, but not everything is known.";
}

export function alertsPart({ api, repeat }: Context): Child[] {
  const [summary, recipients] = [h("p", { role: "status" }), h("span")];
  // Each request makes all servers check their disks, so the tables share it.
  let request: Promise<Alerts> | undefined;
  const load = (): Promise<Alerts> => (request ??= api.get<Alerts>("/v1/alerts").finally(() => (request = undefined)));
  const table = new Table<Alert>({
    label: "Alerts",
    source: localPages(async () => {
      const alerts = await load().catch((thrown: unknown) => {
        setText(summary, "The cluster's state is unknown.");
        throw thrown;
      });
      setText(summary, verdict(alerts));
      setText(recipients, alerts.recipients > 0 ? `Messages go to ${plural(alerts.recipients, "recipient")}. ` : "Nobody gets a message about alerts. ");
      return alerts.items;
    }),
    key: ({ kind, subject }) => `${kind} ${subject}`,
    columns: [
      ["Problem", ({ summary }) => summary],
      ["What to do", ({ remedy }) => remedy],
      ["Since", ({ since }) => localTime(since)],
      ["State", ({ state }) => STATES[state]],
    ],
    empty: "",
  });
  const evidence = new Table<Evidence>({
    label: "Evidence",
    source: localPages(async () => (await load()).evidence ?? []),
    key: ({ topic, subject }) => `${topic} ${subject}`,
    columns: [
      ["Finding", ({ state, summary, remedy }) => (state === "not_set_up" ? `${summary}. ${remedy}` : summary)],
      ["Result", ({ state }) => h("span", { class: `chip ${RESULTS[state][1]}` }, RESULTS[state][0])],
      ["Seen", ({ seen_at }) => (seen_at ? age(seen_at, Date.now()) : "never")],
    ],
    empty: "The coordinators gather no evidence until they are upgraded.",
  });
  repeat(async () => void (await Promise.all([table.reload(), evidence.reload()])));
  const manual = h("a", { href: "/docs/manual/alerts.md", target: "_blank" }, "Set up e-mail and webhooks");
  return [
    section("Alerts", [], undefined, summary, table.element, h("p", {}, recipients, manual)),
    section("Evidence", [], undefined, evidence.element),
  ];
}
