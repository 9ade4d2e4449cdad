// Page layout: top bar, list on the left, viewer, and panels on the right. Both sidebars can be collapsed. On narrow
// screens they overlap the viewer and start collapsed.

import { h } from "./dom.ts";
import { type IconName, icon } from "./icons.ts";

/** Width below which the sidebars overlap the viewer. Must match the style sheet. */
const NARROW = "(max-width: 1100px)";

export type Side = "list" | "side";

export interface FrameParts {
  /** The cluster's health, in the bar. */
  cluster: HTMLElement;
  /** Navigation links, in the bar. */
  links: HTMLElement;
  /** A message about an outage, below the bar. */
  banner: HTMLElement;
  list: HTMLElement;
  /** Covers everything below the bar while visible. */
  boards: HTMLElement;
  help: () => void;
}

export interface Frame {
  /** Where the viewer goes. */
  stage: HTMLElement;
  /** Where the panels go. */
  side: HTMLElement;
  toggle: (side: Side) => void;
  /** Hides a sidebar and its button while it has nothing to show. */
  setEmpty: (side: Side, isEmpty: boolean) => void;
}

/** Builds the layout and attaches it to the document, so that its contents can be measured immediately. */
export function createFrame(parts: FrameParts): Frame {
  const { list, boards } = parts;
  const stage = h("main", { class: "stage", "aria-label": "Viewer" });
  const aside = h("aside", { class: "side", "aria-label": "Details" });
  const element = h("div", { class: "frame" });
  const button = (name: IconName, label: string, onclick: () => void, kind = "tool sidebar-toggle"): HTMLButtonElement =>
    h("button", { type: "button", class: kind, title: label, "aria-label": label, onclick }, icon(name));
  const buttons = {
    list: button("list", "List of slides (L)", () => toggle("list")),
    side: button("panel", "Details and analysis (I)", () => toggle("side")),
  };
  const collapsed = { list: false, side: false };
  const show = (): void => {
    for (const side of ["list", "side"] as const) {
      element.classList.toggle(`no-${side}`, collapsed[side] || buttons[side].hidden === true);
      buttons[side].setAttribute("aria-pressed", String(!collapsed[side]));
    }
  };
  const toggle = (side: Side): void => {
    collapsed[side] = !collapsed[side];
    show();
  };

  const narrow = window.matchMedia(NARROW);
  const fit = (): void => {
    collapsed.list = narrow.matches;
    collapsed.side = narrow.matches;
    show();
  };
  narrow.addEventListener("change", fit);
  fit();
  stage.addEventListener("pointerdown", () => {
    if (narrow.matches) fit();
  });

  const brand = h("a", { class: "brand", href: "/", "aria-label": "Microtome" }, logo(), h("span", {}, "Microtome"));
  const help = button("help", "Keyboard shortcuts (?)", parts.help, "tool");
  const bar = h("header", { class: "top-bar" }, buttons.list, brand, parts.links, parts.cluster, help, buttons.side);
  element.append(bar, parts.banner, list, stage, aside, boards);
  document.body.append(element);
  const setEmpty = (side: Side, isEmpty: boolean): void => {
    buttons[side].hidden = isEmpty;
    show();
  };
  return { stage, side: aside, toggle, setEmpty };
}

function logo(): HTMLElement {
  return h("img", { class: "logo", src: "/favicon.svg", alt: "", width: 22, height: 22 });
}
