// Shows the annotations over the slide. If drawing them takes longer than a frame, it continues off screen in the next
// frames, while the last complete picture moves with the slide.

import { pixelSize } from "../../pixels/scale.ts";
import { clearContext, createContext } from "../../pixels/canvas_helpers.ts";
import type { Point } from "../../shapes/point.ts";
import { whenChanged } from "../../signals.ts";
import type { SlideViewer, Transform } from "../slide/slide_viewer.ts";
import type { AnnotationEditor } from "./editor.ts";
import { boundsOf } from "../../shapes/geometry.ts";
import type { PackedShapes } from "./packed_shapes.ts";
import { Painter } from "./painter.ts";
import { entryOf, extentOf } from "./spatial_index.ts";

const FRAME_BUDGET_MS = 8;
/** Annotations drawn between two looks at the clock. */
const BATCH = 200;
/** The most annotations in view that get wide lines and captions. */
const BOLD_MAX = 300;
/** Captions and points reach beyond their annotations' bounds. */
const MARGIN_PX = 40;

export class AnnotationLayer {
  private front = createContext(1, 1, { willReadFrequently: true });
  private back = createContext(1, 1, { willReadFrequently: true });
  /** The selected annotation or the draft, which change without the others. */
  private readonly top = createContext(1, 1);
  readonly element = Object.assign(document.createElement("div"), { className: "annotation-layer", hidden: true });
  private frontTransform = new DOMMatrix();
  /** Identifies the annotations and view of the picture that was begun last. */
  private begun = "";
  private underlayRevision = 0;
  private job: Generator<void, void> | undefined;
  private frame = 0;
  private opacity = 1;
  private workedAt: unknown;
  private underlay: PackedShapes["paint"] | undefined;

  constructor(
    private readonly editor: Pick<AnnotationEditor, "model" | "visible" | "draft" | "selected" | "isEditing" | "revision">,
    private readonly viewer: SlideViewer,
  ) {
    whenChanged(editor.revision, () => this.schedule());
    this.element.append(this.front.canvas, this.top.canvas);
    viewer.layers.add(this);
    viewer.element.after(this.element);
  }

  setOpacity(opacity: number): void {
    this.opacity = opacity;
    this.element.style.opacity = String(opacity);
  }

  /** Sets what is painted below the annotations. */
  setUnderlay(underlay: PackedShapes["paint"]): void {
    this.underlay = underlay;
    this.underlayRevision += 1;
    this.draw();
  }

  remove(): void {
    cancelAnimationFrame(this.frame);
    this.viewer.layers.delete(this);
    this.element.remove();
  }

  /** Draws all annotations in view at once, without handles. */
  paintInto(context: CanvasRenderingContext2D): void {
    const { transform } = this.viewer;
    context.globalAlpha = this.opacity;
    if (transform && this.editor.visible) Array.from(this.paint(context, transform));
  }

  private schedule(): void {
    this.frame ||= requestAnimationFrame(() => {
      this.frame = 0;
      this.draw();
    });
  }

  draw(): void {
    const { transform, size, slide } = this.viewer;
    const { model, draft, selected, visible } = this.editor;
    const shown = transform !== undefined && visible && (model.size > 0 || this.underlay !== undefined || draft !== undefined);
    if (!shown && !this.element.hidden) {
      clearContext(this.front, size);
      this.job = undefined;
      this.begun = "";
    }
    this.element.toggleAttribute("hidden", !shown);
    if (!shown) return;
    this.advance(transform);
    this.front.canvas.style.transform = String(new DOMMatrix(transform).multiply(this.frontTransform.inverse()));
    const annotation = draft ?? selected;
    this.top.canvas.toggleAttribute("hidden", !annotation);
    if (!annotation) return;
    clearContext(this.top, size);
    const [painter, entry] = [new Painter(this.top, transform, pixelSize(slide)), entryOf(annotation)];
    painter.bold(entry, 4);
    if (draft || this.editor.isEditing) painter.handles(entry);
    painter.caption(entry, true);
  }

  private advance(transform: Transform): void {
    const wanted = [this.editor.model.revision.peek(), this.underlayRevision, this.editor.draft?.id, this.viewer.size.x, this.viewer.size.y, ...transform].join();
    // The viewer and the layer's own request may both call in one frame.
    if (this.workedAt !== document.timeline.currentTime) {
      if (!this.job && wanted !== this.begun) {
        this.begun = wanted;
        this.job = this.render(transform);
      }
      const end = performance.now() + FRAME_BUDGET_MS;
      while (this.job && performance.now() < end) {
        if (this.job.next().done) this.job = undefined;
        else this.workedAt = document.timeline.currentTime;
      }
    }
    const busy = this.job !== undefined || wanted !== this.begun;
    this.element.setAttribute("aria-busy", String(busy));
    if (busy) this.schedule();
  }

  private *render(transform: Transform): Generator<void, void> {
    clearContext(this.back, this.viewer.size);
    for (const _ of this.paint(this.back, transform)) {
      this.back.getImageData(0, 0, 1, 1); // Browsers defer drawing until pixels are needed, which would hide its cost.
      yield;
    }
    this.front.canvas.replaceWith(this.back.canvas);
    [this.front, this.back] = [this.back, this.front];
    this.frontTransform = new DOMMatrix(transform);
  }

  private *paint(context: CanvasRenderingContext2D, transform: Transform): Generator<void, void> {
    const { size, slide, zoom } = this.viewer;
    const inverse = new DOMMatrix(transform).inverse();
    const corners = [-MARGIN_PX, size.x + MARGIN_PX].flatMap((x) => [-MARGIN_PX, size.y + MARGIN_PX].map((y) => inverse.transformPoint({ x, y })));
    const box = boundsOf({ type: "MultiPoint", coordinates: corners.map(({ x, y }): Point => [x, y]) });
    if (this.underlay) yield* this.underlay(context, transform, box, size);
    const entries = this.editor.model.index.within(box);
    const painter = new Painter(context, transform, pixelSize(slide));
    const editedId = this.editor.draft?.id;
    const bold = [];
    for (const [done, entry] of entries.entries()) {
      if (entry.annotation.id === editedId) continue;
      const prominent = entries.length <= BOLD_MAX || (extentOf(entry) * zoom > MARGIN_PX && entry.annotation.properties.objectType === "annotation");
      if (prominent && bold.length < BOLD_MAX) bold.push(entry);
      else painter.thin(entry);
      if (done % BATCH === BATCH - 1) yield;
    }
    for (const entry of bold) painter.bold(entry);
    for (const entry of bold) painter.caption(entry);
  }
}
