// Moves the view if an annotation's card covers the annotation.

import type { Annotation } from "../../shapes/annotation.ts";
import { boundsOf, mapPoints } from "../../shapes/geometry.ts";
import type { Point } from "../../shapes/point.ts";
import { extentOf } from "../annotations/spatial_index.ts";
import type { SlideViewer } from "../slide/slide_viewer.ts";

/** How much of the free room the annotation may fill. */
const ROOM_SHARE = 0.7;
/** The toolbars on the right and the magnifications at the bottom. */
const CONTROLS_PX = 70;

export function moveBesideCard({ geometry }: Annotation, viewer: SlideViewer, card: Element): void {
  const { position, size } = viewer;
  if (!position) return;
  const toScreen = new DOMMatrix()
    .translate(size.x / 2, size.y / 2)
    .rotate(position.rotation)
    .scale(position.zoom)
    .translate(-position.x, -position.y);
  const box = boundsOf(mapPoints(geometry, (point) => transformed(toScreen, point)));
  const origin = viewer.element.getBoundingClientRect();
  const right = card.getBoundingClientRect().right - origin.left;
  const bottom = card.getBoundingClientRect().bottom - origin.top;
  const isInView = box.minX >= 0 && box.minY >= 0 && box.maxX <= size.x && box.maxY <= size.y;
  if (!isInView || box.minX > right || box.minY > bottom) return;
  const beside = new DOMRect(right, 0, size.x - right - CONTROLS_PX, size.y - CONTROLS_PX);
  const below = new DOMRect(0, bottom, size.x - CONTROLS_PX, size.y - bottom - CONTROLS_PX);
  const sideOf = ({ width, height }: DOMRect): number => Math.min(width, height);
  const room = sideOf(beside) > sideOf(below) ? beside : below;
  if (sideOf(room) <= 0) return;
  const shrink = Math.min(1, (ROOM_SHARE * sideOf(room)) / extentOf(box));
  const [x, y] = transformed(toScreen.inverse(), [
    (box.minX + box.maxX) / 2 - (room.x + (room.width - size.x) / 2) / shrink,
    (box.minY + box.maxY) / 2 - (room.y + (room.height - size.y) / 2) / shrink,
  ]);
  viewer.place({ ...position, x, y, zoom: position.zoom * shrink }, false);
}

function transformed(matrix: DOMMatrix, point: Point): Point {
  const { x, y } = matrix.transformPoint(new DOMPoint(...point));
  return [x, y];
}
