// Shows the shapes of an analysis over the slide. They cannot be changed, and are not stored as annotations.

import type { Annotation } from "../../shapes/annotation.ts";
import type { OverlayHandle, SlideViewer, Transform } from "../slide/slide_viewer.ts";
import { AnnotationLayer } from "./layer.ts";
import { AnnotationModel } from "./model.ts";
import { PackedShapes } from "./packed_shapes.ts";

/** Up to this number, all shapes are drawn like annotations, with wide lines and captions. */
const UNPACKED_MAX = 5_000;

interface Background {
  paint(context: CanvasRenderingContext2D, transform: Transform): void;
}

export class ShapeSet {
  readonly unpacked: Annotation[] = [];
  packed: PackedShapes | undefined;

  /** `total` is the size of a larger set to which these belong, so that all its parts look alike. */
  constructor(private readonly total = 0) {}

  add(shapes: Annotation[]): void {
    let added = shapes;
    if (!this.packed && Math.max(this.total, this.unpacked.length + shapes.length) > UNPACKED_MAX) {
      this.packed = new PackedShapes();
      added = [...this.unpacked.splice(0), ...shapes];
    }
    for (const shape of added) if (!this.packed?.add(shape)) this.unpacked.push(shape);
  }
}

export class ShapeLayer implements OverlayHandle {
  private readonly model = new AnnotationModel();
  private readonly source = {
    model: this.model,
    visible: true,
    isEditing: false,
    draft: undefined,
    selected: undefined as Annotation | undefined,
    revision: this.model.revision,
  };
  private readonly layer: AnnotationLayer;
  private shown: Annotation[] = [];

  constructor(viewer: SlideViewer) {
    this.layer = new AnnotationLayer(this.source, viewer);
    this.layer.element.classList.add("shape-overlay");
  }

  /** Replaces all shapes. The last ones stay on the screen until these are drawn. */
  show({ packed, unpacked }: ShapeSet, background?: Background): void {
    this.model.applyRemote({ delete: this.shown.map(({ id }) => id) });
    this.model.applyRemote({ put: unpacked });
    this.shown = unpacked;
    this.layer.setUnderlay(function* (context, transform, box, size) {
      background?.paint(context, transform);
      if (packed) yield* packed.paint(context, transform, box, size);
    });
  }

  highlight(shape: Annotation | undefined): void {
    this.source.selected = shape;
    this.layer.draw();
  }

  setOpacity(opacity: number): void {
    this.layer.setOpacity(opacity);
  }

  remove(): void {
    this.layer.remove();
  }
}

export function addShapeOverlay(viewer: SlideViewer, shapes: ShapeSet, opacity: number): OverlayHandle {
  const layer = new ShapeLayer(viewer);
  layer.setOpacity(opacity);
  layer.show(shapes);
  return layer;
}
