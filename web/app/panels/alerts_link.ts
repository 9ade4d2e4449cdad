// Tells administrators in the top bar that there are alerts.

import type { Api } from "../api/api.ts";
import type { Alerts } from "../api/generated.ts";
import { h, setText, setVisible } from "../dom.ts";
import { plural } from "../format.ts";
import { poll } from "../live/poll.ts";
import type { State, Store } from "../live/store.ts";

const POLL_EVERY_MS = 10_000;

export function createAlertsLink(api: Api, store: Store<State>): HTMLElement {
  const link = h("a", { class: "chip bad alerts-link", href: "/manage/alerts", hidden: true });
  const refresh = async (): Promise<void> => {
    // The top bar reports an outage separately.
    const alerts = store.state.me?.administrator ? await api.get<Alerts>("/v1/alerts").catch(() => undefined) : undefined;
    const active = alerts?.items.filter(({ state }) => state === "active") ?? [];
    setVisible(link, active.length > 0);
    setText(link, active.length > 0 ? plural(active.length, "alert") : "");
    link.title = active.map(({ summary }) => summary).join("\n");
  };
  const polling = poll(refresh, () => POLL_EVERY_MS);
  store.watch(["me"], () => polling.now());
  return link;
}
