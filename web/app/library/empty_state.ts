// Upload instructions for a user who has neither cases nor slides.

import { h } from "../dom.ts";
import { icon } from "../icons.ts";
import type { Notices } from "../panels/notices.ts";

export function createEmptyState(notices: Notices, choose: () => void): HTMLElement {
  const command = `microtome put FILE --server ${location.origin}`;
  const copy = async (): Promise<void> => {
    await navigator.clipboard.writeText(command);
    notices.show("Command copied.");
  };
  return h(
    "div",
    { class: "card-large empty", hidden: true },
    h("div", { class: "emblem" }, icon("slide")),
    h("h2", {}, "Upload your first slide"),
    h("p", {}, "Drop a whole-slide image here. It opens when the upload completes."),
    h("button", { type: "button", class: "button primary", onclick: choose }, icon("upload"), "Choose files"),
    h("p", { class: "muted" }, "Or from another machine, with the command line:"),
    h(
      "div",
      { class: "command" },
      h("code", {}, command),
      h("button", { type: "button", class: "tool", title: "Copy", "aria-label": "Copy the command", onclick: copy }, icon("copy")),
    ),
    h("p", { class: "muted" }, "View SVS, NDPI, MRXS, CZI, VSI, DICOM, SCN, BIF, Philips, OME-TIFF and other tiled TIFF slides. Any file can be stored."),
  );
}
