// The thumbnail gallery, shown while no slide is open. An empty cluster shows upload instructions.

import type { Material } from "../api/types.ts";
import { KeyedList, h, setVisible } from "../dom.ts";
import { icon } from "../icons.ts";
import { packageIds } from "../live/pipelines.ts";
import type { State, Store } from "../live/store.ts";
import { MaterialCard } from "./material_card.ts";
import type { Notices } from "./notices.ts";
import type { Thumbnails } from "./thumbnails.ts";

/** About two screens. Further slides are found through the list. */
const SHOWN_MAX = 60;

export function createGallery(store: Store<State>, thumbnails: Thumbnails, notices: Notices, choose: () => void): HTMLElement {
  const grid = h("div", { class: "gallery-grid" });
  const filled = h("div", { hidden: true }, h("h1", {}, "Slides"), grid);
  const empty = createEmptyState(notices, choose);
  const element = h("section", { class: "gallery", "aria-label": "Slides" }, filled, empty);
  const cards = new KeyedList<Material, MaterialCard>(grid, (material) => material.id, (material) => {
    return new MaterialCard(material, thumbnails);
  });
  store.watch(["materials", "openId", "pipelines"], (state) => {
    const { materials, openId } = state;
    setVisible(element, openId === undefined);
    if (openId !== undefined) return;
    const packages = packageIds(state);
    const slides = (materials ?? []).filter(({ id, origin }) => origin === undefined && !packages.has(id));
    slides.sort((a, b) => b.created_at.localeCompare(a.created_at));
    cards.show(slides.slice(0, SHOWN_MAX));
    setVisible(filled, slides.length > 0);
    setVisible(empty, materials !== undefined && slides.length === 0);
  });
  return element;
}

function createEmptyState(notices: Notices, choose: () => void): HTMLElement {
  const command = `microtome put FILE --server ${location.origin}`;
  const copy = async (): Promise<void> => {
    await navigator.clipboard.writeText(command);
    notices.show("Command copied.");
  };
  return h(
    "div",
    { class: "card-large empty", hidden: true },
    h("div", { class: "emblem" }, icon("slide")),
    h("h1", {}, "Upload your first slide"),
    h("p", {}, "Drop a whole-slide image here. It opens when the upload completes."),
    h("button", { type: "button", class: "button primary", onclick: choose }, icon("upload"), "Choose files"),
    h("p", { class: "muted" }, "Or from another machine, with the command line:"),
    h(
      "div",
      { class: "command" },
      h("code", {}, command),
      h("button", { type: "button", class: "tool", title: "Copy", "aria-label": "Copy the command", onclick: copy }, icon("copy")),
    ),
    h("p", { class: "muted" }, "View SVS, NDPI, SCN, BIF, Philips, OME-TIFF and other tiled TIFF slides. Any file can be stored."),
  );
}
