// Shows the slide that the address names, and keeps its view in the address. A slide that is opened again in this tab
// is where it was left.

import { isRestarting, PLACE_KEYS } from "../../api/session.ts";
import type { SlideInfo } from "../../api/types.ts";
import { whenChanged } from "../../signals.ts";
import { imageInAddress } from "../../view_address.ts";
import { prepareNextSlide } from "../slide/next_slide.ts";
import { parseSelection, type PlaneSelection, selectionQuery } from "../../pixels/plane_selection.ts";
import { openMaterial, store } from "../../services.ts";
import { notices } from "../../ui/notices.tsx";
import { isSameJson } from "../annotations/model.ts";
import { linkSelection } from "./selection_in_url.ts";
import { Comparison } from "./comparison.ts";
import { linkOverlays } from "./overlays_in_url.ts";
import type { Pane } from "./pane.tsx";
import { formatPosition, parsePosition } from "../slide/position_encoding.ts";
import { followResults } from "./slide_results.ts";
import type { SlideViewer } from "../slide/slide_viewer.ts";
import { writePosition } from "../slide/url_fragment.ts";

const viewKey = ({ id, image = 0 }: SlideInfo): string => `${PLACE_KEYS}${id}.${image}`;

export function followAddress(pane: Pane, comparison: Comparison): void {
  const { viewer } = pane;
  const selectionOf = (slide: SlideInfo): PlaneSelection => parseSelection(slide, new URLSearchParams(location.hash.slice(1)));
  store.watch(["slide"], ({ slide, material }) => {
    if (slide && slide === viewer.slide) return;
    rememberView(viewer, comparison);
    if (!slide) return viewer.close();
    const left = location.hash ? null : sessionStorage.getItem(viewKey(slide));
    if (left) history.replaceState(history.state, "", left);
    viewer.show(slide, openMaterial.source, parsePosition(location.hash), selectionOf(slide));
    // A cut file can open and still lack tiles.
    if (material?.content?.kind === "unreadable") notices.show(material.content.reason, "warn");
  });
  whenChanged(viewer.stops, () => writePosition(viewer));
  window.addEventListener("hashchange", ({ newURL }) => {
    openMaterial.showImage(imageInAddress());
    const position = parsePosition(new URL(newURL).hash);
    const selection = viewer.slide && selectionOf(viewer.slide);
    // If the view has come to rest since the change, it has written its own position over the new one.
    if (position && location.href !== newURL) writePosition(viewer, position);
    if (position) viewer.goTo(position);
    if (selection && !isSameJson(selection, viewer.colours.selection)) viewer.colours.setSelection(selection);
  });
  linkSelection(pane);
  linkOverlays(pane);
  followResults(pane);
  prepareNextSlide(viewer);
}

function rememberView({ slide, position, isHome, colours }: SlideViewer, { inAddress }: Comparison): void {
  if (!slide || !position || isRestarting()) return;
  const compared = Object.entries(inAddress).flatMap(([key, values]) => values.map((value) => `${key}=${value}`));
  const view = [!isHome && formatPosition(position).slice(1), String(selectionQuery(slide, colours.selection)), ...compared].filter(Boolean).join("&");
  if (view) sessionStorage.setItem(viewKey(slide), `#${view}`);
  else sessionStorage.removeItem(viewKey(slide));
}
