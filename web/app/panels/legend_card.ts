// The legend of one overlay: results, colours and opacity.

import { h } from "../dom.ts";
import { count, plural } from "../format.ts";
import { icon } from "../icons.ts";
import { toHex } from "../pixels/adjustment.ts";
import { DEFAULT_COLOUR } from "../viewer/annotations/annotation.ts";
import type { ShapeSet } from "../viewer/annotations/shape_overlay.ts";
import type { OverlaySource } from "./overlay_source.ts";
import type { LegendClass } from "./run_result_format.ts";

/** Mask colours that contrast with pink and violet. */
const COLOURS: [string, string][] = [
  ["Green", "#00a37a"],
  ["Blue", "#0a84ff"],
  ["Yellow", "#f2b800"],
  ["Black", "#101014"],
];
const CLASSES_MAX = 12;
/** On a small screen the legend would hide the slide. */
const NARROW = "(max-width: 700px)";

export interface OverlayStyle {
  /** 0 to 1 */
  opacity: number;
  /** Mask colour, as `#rrggbb`. */
  colour: string | undefined;
}

export interface LegendHandlers {
  setOpacity: (opacity: number) => void;
  setColour: (colour: string) => void;
  hide: () => void;
}

export class LegendCard {
  static readonly colours = COLOURS.map(([, colour]) => colour);
  readonly element: HTMLElement;
  private readonly classes = h("ul");

  constructor({ title, name, findings, classes }: OverlaySource, style: OverlayStyle, handlers: LegendHandlers) {
    const opacity = h("input", {
      type: "range",
      min: 5,
      max: 100,
      value: Math.round(style.opacity * 100),
      "aria-label": `Opacity: ${title} ${name}`,
      oninput: () => handlers.setOpacity(Number(opacity.value) / 100),
    });
    const label = `Hide ${title}`;
    const hide = h(
      "button",
      { type: "button", class: "tool", title: label, "aria-label": label, onclick: handlers.hide },
      icon("close"),
    );
    const found = findings.flatMap(({ label: term, value }) => [h("dt", {}, term), h("dd", {}, value)]);
    this.classes.append(...classes.map(classRow));
    const isOpen = !window.matchMedia(NARROW).matches;
    this.element = h(
      "article",
      { class: "laid", "aria-busy": "true" },
      hide,
      h(
        "details",
        { open: isOpen },
        h("summary", {}, title),
        h("dl", {}, ...found),
        style.colour === undefined ? this.classes : swatches(style.colour, handlers.setColour),
      ),
      opacity,
    );
  }

  /** Lists the classes of a GeoJSON output, also while it is loading. */
  showShapes(set: ShapeSet): void {
    const classes = [...set.classes.values()].filter(({ name }) => name !== "");
    const rows = classes.slice(0, CLASSES_MAX).map(({ name, classification, points, shapes }) =>
      classRow({ colour: toHex(classification?.color ?? DEFAULT_COLOUR), label: `${name}: ${count(points + shapes)}` }),
    );
    if (classes.length > CLASSES_MAX) rows.push(h("li", {}, `and ${count(classes.length - CLASSES_MAX)} more`));
    this.classes.replaceChildren(h("li", {}, plural(set.count, "shape")), ...rows);
  }
}

function classRow({ colour, label }: LegendClass): HTMLElement {
  const patch = h("span", { class: "patch" });
  patch.style.background = colour;
  return h("li", {}, patch, label);
}

function swatches(chosen: string, setColour: (colour: string) => void): HTMLElement {
  const buttons = COLOURS.map(([name, colour]) => {
    const pick = (): void => {
      for (const button of buttons) button.setAttribute("aria-pressed", String(button === swatch));
      setColour(colour);
    };
    const label = `${name} mask`;
    const pressed = String(colour === chosen);
    const swatch = h("button", {
      type: "button",
      class: "swatch",
      title: label,
      "aria-label": label,
      "aria-pressed": pressed,
      onclick: pick,
    });
    swatch.style.setProperty("--swatch", colour);
    return swatch;
  });
  return h("div", { class: "swatches" }, ...buttons);
}
