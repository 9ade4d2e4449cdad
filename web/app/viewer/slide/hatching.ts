// Covers the gaps of a view. Otherwise a coarser level would show through, and pass for tissue.

import { clearContext, createContext } from "../../pixels/canvas_helpers.ts";
import type { Layer, SlideViewer } from "./slide_viewer.ts";

const STRIPE_GAP_PX = 14;

export class Hatching implements Layer {
  private readonly context = createContext(1, 1);

  constructor(private readonly viewer: SlideViewer) {
    Object.assign(this.context.canvas, { className: "hatching", hidden: true });
    viewer.element.after(this.context.canvas);
    viewer.layers.add(this);
  }

  draw(): void {
    if (this.context.canvas.toggleAttribute("hidden", this.viewer.state.gaps.length === 0)) return;
    clearContext(this.context, this.viewer.size);
    this.paintInto(this.context);
  }

  paintInto(context: CanvasRenderingContext2D): void {
    const { slide, transform, state, size } = this.viewer;
    if (!slide || state.gaps.length === 0) return;
    const toScreen = new DOMMatrix(transform).scale(slide.width);
    const area = new Path2D();
    for (const { bounds } of state.gaps) {
      const gap = new Path2D();
      gap.rect(bounds.x, bounds.y, bounds.width, bounds.height);
      area.addPath(gap, toScreen);
    }
    context.save();
    context.clip(area);
    // Enough shows through to find one's way.
    context.fillStyle = "rgb(200 200 200 / 85%)";
    context.fillRect(0, 0, size.x, size.y);
    context.beginPath();
    for (let x = 0; x < size.x + size.y; x += STRIPE_GAP_PX) {
      context.moveTo(x, 0);
      context.lineTo(x - size.y, size.y);
    }
    context.strokeStyle = "#555555";
    context.lineWidth = 2;
    context.stroke();
    context.restore();
  }
}
