// Shows the shapes of an analysis over the slide. They cannot be changed, and are not stored as annotations.

import type { OverlayHandle, SlideViewer } from "../slide_viewer.ts";
import { AnnotationLayer } from "./layer.ts";
import type { Annotation } from "./annotation.ts";
import { AnnotationModel } from "./model.ts";
import { SpatialIndex } from "./spatial_index.ts";

export function addShapeOverlay(viewer: SlideViewer, shapes: Annotation[], opacity: number): OverlayHandle {
  const model = new AnnotationModel();
  const source = { model, visible: true, draft: undefined, selected: undefined, onChange: (listener: () => void) => model.onChange(listener) };
  const layer = new AnnotationLayer(source, new SpatialIndex(model), viewer);
  layer.element.classList.add("shape-overlay");
  layer.setOpacity(opacity);
  model.applyRemote({ put: shapes });
  return layer;
}
