// Controls for the active slide's image, focal plane, time point and fluorescence channels.

import type { SlideChannel } from "../api/generated.ts";
import type { SlideInfo } from "../api/types.ts";
import { h, setVisible } from "../dom.ts";
import { count } from "../format.ts";
import { type PlaneSelection, SELECTION_KEYS, defaultSelection, parseSelection, selectionQuery } from "../pixels/plane_selection.ts";
import type { ViewerDeps } from "./deps.ts";
import { checkbox, controlRow, labelled, slider, textButton } from "./panel_widgets.ts";
import type { SlideViewer } from "./slide_viewer.ts";
import { imageInAddress, writeAddress } from "./url_fragment.ts";

const AXES = [["z", "Focal plane"], ["t", "Time point"]] as const;

export function connectPlanePanel({ layout, open }: ViewerDeps): void {
  const body = h("div", { class: "control-group" });
  const button = layout.addPanel({ title: "Images, planes and channels", icon: "layers", key: "Y", content: [body] });
  // The chooser stays in the document while its image loads, so that it keeps the focus.
  const chooser: HTMLSelectElement = h("select", { onchange: () => chooseImage(chooser.selectedIndex) });
  const [images, controls] = [labelled("Image", chooser), h("div", { class: "control-group" })];
  body.append(images, controls);
  const chooseImage = (image: number): void => {
    // Nothing else in the address applies to another image.
    history.replaceState(history.state, "", image > 0 ? `#image=${image}` : location.pathname);
    open.showImage(image);
  };

  let shown: SlideInfo | undefined;
  const render = (): void => {
    const viewer = layout.active;
    const slide = (shown = viewer.slide);
    if (!slide) return controls.replaceChildren();
    const options = (viewer === layout.viewer ? (slide.images ?? []) : []).map(({ name, width, height }, index) =>
      h("option", { selected: index === slide.image }, `${name || `Image ${index + 1}`} (${count(width)} × ${count(height)})`),
    );
    chooser.replaceChildren(...options);
    setVisible(images, options.length > 0);
    const select = (changes: Partial<PlaneSelection>): void => {
      viewer.colours.setSelection({ ...viewer.colours.selection, ...changes });
      const query = selectionQuery(slide, viewer.colours.selection);
      if (viewer === layout.viewer) writeAddress(viewer, Object.fromEntries(SELECTION_KEYS.map((key) => [key, query.getAll(key)])));
    };
    const reset = textButton("Reset channels", () => {
      select({ channels: defaultSelection(slide).channels });
      render();
      controls.querySelector("button")?.focus();
    });
    const parts = [...axisSliders(slide, viewer, select), ...channelControls(viewer, select), ...(slide.channels ? [reset] : [])];
    const hasChoice = parts.length + options.length > 0;
    setVisible(button, hasChoice);
    controls.replaceChildren(...(hasChoice ? parts : [h("p", { class: "muted" }, "This slide has one focal plane and no channels.")]));
  };
  layout.onChange(() => layout.active.slide !== shown && render());
  window.addEventListener("hashchange", () => {
    open.showImage(imageInAddress());
    const { slide, colours } = layout.viewer;
    const selection = slide && parseSelection(slide, new URLSearchParams(location.hash.slice(1)));
    if (!selection || JSON.stringify(selection) === JSON.stringify(colours.selection)) return;
    colours.setSelection(selection);
    render();
  });
}

/** The sliders count from 1. */
function axisSliders(slide: SlideInfo, { colours }: SlideViewer, select: (changes: Partial<PlaneSelection>) => void): HTMLElement[] {
  return AXES.flatMap(([key, label]) => {
    const axis = slide[key];
    if (!axis) return [];
    const { element, set } = slider(label, { min: 1, max: axis.count, step: 1 }, (to) => select({ [key]: Math.round(to) - 1 }));
    set(colours.selection[key] + 1);
    return [element];
  });
}

function channelControls({ colours }: SlideViewer, select: (changes: Partial<PlaneSelection>) => void): HTMLElement[] {
  return colours.selection.channels.map((channel, index) => {
    const name = channel.name || `Channel ${index + 1}`;
    const full = Math.max(2 ** channel.bits - 1, channel.max);
    let current = channel;
    const change = (changes: Partial<SlideChannel>): void => {
      current = { ...current, ...changes };
      select({ channels: colours.selection.channels.with(index, current) });
      show();
    };
    const shown = checkbox(name, (on) => change({ shown: on }));
    const colour: HTMLInputElement = h("input", {
      type: "color",
      value: `#${channel.color}`,
      "aria-label": `${name} is shown as`,
      oninput: () => change({ color: colour.value.slice(1) }),
    });
    // Each end pushes the other, because the range must not be empty.
    const black = slider("Black up to", { min: 0, max: full - 1, step: 1 }, (to) => change({ min: Math.round(to), max: Math.max(current.max, Math.round(to) + 1) }));
    const bright = slider("Full colour from", { min: 1, max: full, step: 1 }, (to) => change({ max: Math.round(to), min: Math.min(current.min, Math.round(to) - 1) }));
    const range = h("div", { class: "control-group" }, black.element, bright.element);
    const show = (): void => {
      shown.input.checked = current.shown;
      setVisible(range, current.shown);
      black.set(current.min);
      bright.set(current.max);
    };
    show();
    return h("div", { class: "control-group", role: "group", "aria-label": name }, controlRow(shown.element, colour), range);
  });
}
