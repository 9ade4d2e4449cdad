// Moves the view to an annotation.

import type { Annotation } from "../../shapes/annotation.ts";
import { boundsOf } from "../../shapes/geometry.ts";
import type { SlideViewer } from "../slide/slide_viewer.ts";
import { extentOf } from "./spatial_index.ts";

/** How much of the view an annotation fills. */
const VIEW_SHARE = 0.6;

export function goToAnnotation(annotation: Annotation, viewer: SlideViewer): void {
  const box = boundsOf(annotation.geometry);
  const zoom = Math.min(1, (VIEW_SHARE * Math.min(viewer.size.x, viewer.size.y)) / extentOf(box));
  viewer.goTo({
    x: (box.minX + box.maxX) / 2,
    y: (box.minY + box.maxY) / 2,
    zoom,
    rotation: viewer.position?.rotation ?? 0,
  });
}
