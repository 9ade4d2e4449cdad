// Shows the shapes of an analysis over the slide. They cannot be changed, and are not stored as annotations.

import { count } from "../../format.ts";
import type { OverlayHandle, SlideViewer } from "../slide_viewer.ts";
import { AnnotationLayer } from "./layer.ts";
import type { Annotation } from "./annotation.ts";
import { type ClassCount, countByClass } from "./classes.ts";
import { ANNOTATIONS_MAX } from "./geojson.ts";
import { AnnotationModel } from "./model.ts";
import { PackedShapes } from "./packed_shapes.ts";
import { SpatialIndex } from "./spatial_index.ts";

const SHAPES_MAX = 5_000_000;
/** Up to this number, all shapes are drawn like annotations, with wide lines and captions. */
const UNPACKED_MAX = 5_000;

/** The shapes of one output. */
export class ShapeSet {
  unpacked: Annotation[] = [];
  packed: PackedShapes | undefined;
  readonly classes = new Map<string, ClassCount>();
  count = 0;

  add(shapes: Annotation[]): void {
    this.count += shapes.length;
    countByClass(shapes, this.classes);
    if (!this.packed && this.count > UNPACKED_MAX) {
      this.packed = new PackedShapes();
      shapes = [...this.unpacked.splice(0), ...shapes];
    }
    for (const shape of shapes) if (!this.packed?.add(shape)) this.unpacked.push(shape);
    if (this.count > SHAPES_MAX || this.unpacked.length > ANNOTATIONS_MAX) {
      throw new Error(`it has more than ${count(SHAPES_MAX)} shapes, or more than ${count(ANNOTATIONS_MAX)} large or named ones`);
    }
  }
}

export function addShapeOverlay(viewer: SlideViewer, shapes: ShapeSet, opacity: number): OverlayHandle {
  const model = new AnnotationModel();
  const source = { model, visible: true, isEditing: false, draft: undefined, selected: undefined, onChange: (listener: () => void) => model.onChange(listener) };
  const layer = new AnnotationLayer(source, new SpatialIndex(model), viewer, shapes.packed);
  layer.element.classList.add("shape-overlay");
  layer.setOpacity(opacity);
  model.applyRemote({ put: shapes.unpacked });
  layer.draw();
  return layer;
}
