// The losses that files survive, and what repairs, drains and moves wait for.

import type { PlacementStatus } from "../api/generated.ts";
import { problemText } from "../api/problem.ts";
import { h, renderIfChanged } from "../dom.ts";
import { bytes, plural } from "../format.ts";
import { type Context, properties, section } from "./layout.ts";

const WAITS_SHOWN_MAX = 8;

export function placementSection({ api, repeat }: Context): HTMLElement {
  const content = h("div", { class: "stack" });
  const update = async (): Promise<void> => {
    const parts = await api.get<PlacementStatus>("/v1/cluster/placement").then(describe, (thrown) => [h("p", {}, problemText(thrown))]);
    renderIfChanged(content, parts.map((part) => part.textContent), () => parts);
  };
  repeat(update);
  void update();
  return section("Placement", [], undefined, content);
}

function describe({ summary, misplaced, room, disk_total, waits, hints }: PlacementStatus): HTMLElement[] {
  const lasting = waits.filter(({ ends }) => ends !== "soon").slice(0, WAITS_SHOWN_MAX);
  return [
    properties({ "Files survive": summary, Misplaced: plural(misplaced, "file"), Room: `${bytes(room)} of ${bytes(disk_total)}` }),
    ...lasting.map(({ text, ends }) => h("p", { class: ends === "by_administrator" ? "bad" : "" }, text)),
    ...hints.map((hint) => h("p", { class: "muted" }, hint)),
  ];
}
