// The problems that need an administrator, with their remedies.

import type { Alert, Alerts } from "../api/generated.ts";
import { localPages } from "../api/paging.ts";
import { type Child, h, setText } from "../dom.ts";
import { localTime, plural } from "../format.ts";
import { Table } from "../tables/table.ts";
import { type Context, section } from "./layout.ts";

const STATES: Record<Alert["state"], string> = { pending: "New", active: "Active", ending: "Resolved" };

export function alertsPart({ api, repeat }: Context): Child[] {
  const recipients = h("span");
  const table = new Table<Alert>({
    label: "Alerts",
    source: localPages(async () => {
      const alerts = await api.get<Alerts>("/v1/alerts");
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
    empty: "All is well.",
  });
  repeat(() => table.reload());
  const manual = h("a", { href: "/docs/manual/alerts.md", target: "_blank" }, "Set up e-mail and webhooks");
  return [section("Alerts", [], undefined, table.element, h("p", {}, recipients, manual))];
}
