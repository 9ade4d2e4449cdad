// The panel for pictures, printing and links.

import "../../style/viewer_print.css";
import { h } from "../../dom.ts";
import type { ViewerDeps } from "../deps.ts";
import type { Comparison } from "../compare/comparison.ts";
import { textButton } from "../panel_widgets.ts";
import { saveFile } from "../save_file.ts";
import { createGuestLink } from "./guest_link.ts";
import { drawPicture } from "./picture.ts";
import { createShareButton } from "./share_button.ts";

export function connectSharing(deps: ViewerDeps, comparison: Comparison): void {
  const { layout, notices } = deps;
  const draw = (): HTMLCanvasElement => drawPicture(layout, comparison);
  const png = (): Promise<Blob> => new Promise((resolve, reject) => draw().toBlob((blob) => (blob ? resolve(blob) : reject(new Error("no memory")))));
  const save = async (): Promise<void> => {
    try {
      saveFile(await png(), layout.title, "png");
    } catch {
      notices.show("The picture was not saved, because the browser is short of memory. Close other tabs and try again.", "warn");
    }
  };
  const copy = async (): Promise<void> => {
    try {
      // Safari only allows the write during the click, so it gets the promise.
      await navigator.clipboard.write([new ClipboardItem({ "image/png": png() })]);
      notices.show("Picture copied.");
    } catch {
      const reason = isSecureContext ? "the browser did not allow it" : "browsers only allow that on HTTPS pages";
      notices.show(`The picture was not copied: ${reason}.`, "warn", "picture", { label: "Save it instead", run: () => void save() });
    }
  };
  layout.addPanel({
    title: "Picture and link",
    icon: "camera",
    key: "S",
    content: [
      textButton("Save a picture", () => void save()),
      textButton("Copy a picture", () => void copy()),
      textButton("Print", () => window.print()),
      textButton("Copy the link", layout.copyLink),
      createShareButton(deps),
      createGuestLink(deps),
    ],
  });

  // The viewer cannot redraw itself for the paper's size in time, so a picture is printed in its place.
  const printed = h("div", { class: "printed-view" });
  window.addEventListener("beforeprint", () => {
    if (!layout.viewer.slide) return;
    printed.replaceChildren(draw());
    document.body.append(printed);
  });
  window.addEventListener("afterprint", () => printed.remove());
}
