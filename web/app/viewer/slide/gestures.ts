// Offers clicks and drags on the slide to tools, in level-0 pixels. What no tool takes moves the view.

import { signal } from "@preact/signals";
import OpenSeadragon from "openseadragon";
import type { Point } from "../../shapes/point.ts";

/** In screen pixels. A shorter movement is a click, however long it takes. */
const DRAG_MIN_PX = 5;

export interface Drag {
  move(to: Point): void;
  end(): void;
  cancel(): void;
}

export interface GestureHandler {
  click(at: Point): void;
  /** Returns undefined to let the drag move the view. */
  drag?(from: Point): Drag | undefined;
  hover?(at: Point): void;
  /** Whether quick clicks are the tool's input, and must not zoom. */
  takesDoubleClick(): boolean;
}

export class Gestures {
  /** Set at each click, before the handler gets it. */
  readonly clicked = signal<Point | undefined>(undefined);
  private handlers: GestureHandler[] = [];
  private press: { at: OpenSeadragon.Point; moved: boolean; drag: Drag | undefined } | undefined;

  constructor(osd: OpenSeadragon.Viewer, slideWidth: () => number) {
    const onSlide = (pixel: OpenSeadragon.Point): Point => {
      const { x, y } = osd.viewport.pointFromPixel(pixel, true).times(slideWidth());
      return [x, y];
    };
    osd.addHandler("canvas-press", ({ position, originalEvent }) => {
      this.cancel();
      const drag = (originalEvent as PointerEvent).shiftKey ? undefined : this.handler?.drag?.(onSlide(position));
      this.press = { at: position, moved: false, drag };
    });
    osd.addHandler("canvas-drag", (event) => {
      const { press } = this;
      if (!press) return;
      press.moved ||= event.position.distanceTo(press.at) > DRAG_MIN_PX;
      event.preventDefaultAction = press.drag !== undefined;
      if (press.moved) press.drag?.move(onSlide(event.position));
    });
    let drew = false;
    osd.addHandler("canvas-release", () => {
      const { press } = this;
      this.press = undefined;
      drew = press?.drag !== undefined;
      if (press?.moved) press.drag?.end();
      else if (press) this.click(onSlide(press.at));
    });
    // Otherwise a finger that stops drawing would flick the view.
    osd.addHandler("canvas-drag-end", (event) => void Object.assign(event, { preventDefaultAction: drew }));
    osd.addHandler("canvas-pinch", () => this.cancel());
    osd.addHandler("canvas-double-click", (event) => {
      event.preventDefaultAction = this.handler?.takesDoubleClick() ?? false;
    });
    osd.canvas.addEventListener("pointermove", ({ offsetX, offsetY, buttons }) => {
      if (buttons === 0) this.handler?.hover?.(onSlide(new OpenSeadragon.Point(offsetX, offsetY)));
    });
  }

  private click(at: Point): void {
    this.clicked.value = at;
    this.handler?.click(at);
  }

  /** The handler that was added last gets all gestures. */
  get handler(): GestureHandler | undefined {
    return this.handlers.at(-1);
  }

  /** Returns a function that removes the handler. */
  add(handler: GestureHandler): () => void {
    this.handlers.push(handler);
    return () => (this.handlers = this.handlers.filter((other) => other !== handler));
  }

  /** Abandons the drag in progress. */
  cancel(): void {
    if (this.press?.moved) this.press.drag?.cancel();
    this.press = undefined;
  }
}
