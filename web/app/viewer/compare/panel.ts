// The panel that adds, arranges and aligns compared slides.

import { h, setText, setVisible } from "../../dom.ts";
import type { ViewerDeps } from "../deps.ts";
import { controlRow, iconButton, slider, textButton } from "../panel_widgets.ts";
import { PointAligner, alignAutomatically } from "./align_actions.ts";
import { Comparison, type Mode, PANES_MAX } from "./comparison.ts";
import type { Pane } from "./pane.ts";
import { createSlidePicker } from "./picker.ts";

const MODES: [Mode, string][] = [
  ["together", "Side by side, moved together"],
  ["separate", "Side by side, moved separately"],
  ["over", "One over the other"],
];

interface Row {
  element: HTMLElement;
  update: () => void;
}

export function connectComparison(deps: ViewerDeps): Comparison {
  const comparison = new Comparison(deps);
  const aligner = new PointAligner(comparison, deps);
  const choices = MODES.map(([mode, label]) => {
    const input = h("input", { type: "radio", name: "comparison", onchange: () => comparison.setMode(mode) });
    comparison.onChange(() => (input.checked = comparison.mode === mode));
    return h("label", { class: "dock-option" }, input, label);
  });
  const modes = h("div", { class: "control-group", role: "radiogroup", "aria-label": "Arrangement" }, ...choices);
  const list = h("div", { class: "control-group" });
  const picker = createSlidePicker(deps, (id) => comparison.add(id));
  const full = h("p", { class: "muted" }, "Four slides are the limit. Remove one to add another.");
  const rows = new Map<Pane, Row>();
  comparison.onChange(() => {
    const { panes } = comparison;
    for (const part of [modes, list]) setVisible(part, panes.length > 0);
    setVisible(picker.element, panes.length < PANES_MAX);
    setVisible(full, panes.length === PANES_MAX);
    for (const pane of panes.filter((candidate) => !rows.has(candidate))) {
      const row = createRow(pane, comparison, aligner, deps);
      rows.set(pane, row);
      list.append(row.element);
    }
    for (const [pane, row] of rows) {
      if (panes.includes(pane)) row.update();
      else if (rows.delete(pane)) row.element.remove();
    }
  });
  deps.layout.addPanel({ title: "Compare slides", icon: "compare", key: "X", content: [modes, list, picker.element, full], onOpen: picker.refresh });
  return comparison;
}

function createRow(pane: Pane, comparison: Comparison, aligner: PointAligner, deps: ViewerDeps): Row {
  const name = h("h3");
  const remove = iconButton("close", "Remove from the comparison", () => {
    comparison.remove(pane);
    deps.layout.viewer.focus();
  });
  const buttons = [
    textButton("Align automatically", () => void alignAutomatically(pane, comparison, deps).catch((thrown) => deps.notices.showError(thrown))),
    textButton("Align by two points", () => aligner.start(pane)),
  ];
  const opacity = slider("Opacity in %", { min: 0, max: 100, step: 1 }, (to) => comparison.setOpacity(pane, to));
  const element = h("div", { class: "compared-row", role: "group" }, controlRow(name, remove), opacity.element, ...buttons);
  const update = (): void => {
    setText(name, pane.name);
    element.setAttribute("aria-label", pane.name);
    for (const button of buttons) button.disabled = !pane.viewer.slide;
    setVisible(opacity.element, comparison.mode === "over");
    opacity.set(pane.opacity);
  };
  return { element, update };
}
