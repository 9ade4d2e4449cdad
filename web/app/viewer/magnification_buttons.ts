// The current magnification, and a button for each objective power.

import { h, renderIfChanged, setText } from "../dom.ts";
import { magnification } from "../format.ts";
import { isEnlarged } from "../pixels/scale.ts";
import type { SlideViewer } from "./slide_viewer.ts";

const ENLARGED = "Enlarged beyond the resolution of the scan";

export function magnificationText({ zoom, nativeMagnification: native }: SlideViewer): string {
  return native === undefined ? `${Math.round(zoom * 100)} %` : magnification(zoom * native);
}

export function createMagnifier(layout: { readonly active: SlideViewer; onChange(listener: () => void): void }): HTMLElement {
  const now = h("output", { class: "magnification" });
  const buttons = h("div", { class: "steps", role: "group", "aria-label": "Magnification" });
  layout.onChange(() => {
    const { slide, steps, zoom } = layout.active;
    if (!slide) return;
    renderIfChanged(buttons, steps, () =>
      steps.map((step, index) => {
        const title = `${step.enlarged ? ENLARGED : step.label} (${index + 1})`;
        const onclick = (): void => layout.active.zoomTo(step.zoom);
        return h("button", { type: "button", class: step.enlarged && "enlarged", title, onclick }, step.label);
      }),
    );
    setText(now, magnificationText(layout.active));
    now.title = now.classList.toggle("enlarged", isEnlarged(zoom)) ? ENLARGED : "Magnification";
    for (const [index, step] of steps.entries()) {
      buttons.children[index]?.setAttribute("aria-pressed", String(Math.abs(step.zoom / zoom - 1) < 0.02));
    }
  });
  return h("div", { class: "magnifier glass" }, buttons, now);
}
