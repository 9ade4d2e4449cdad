// A square of a given area, and the density of the points in it.

import type { SlideInfo } from "../../api/types.ts";
import { dotted, plural } from "../../format.ts";
import { type PixelSize, pixelSize } from "../../pixels/scale.ts";
import { type Annotation, classOf, type Geometry, SHAPE } from "../../shapes/annotation.ts";
import { boundsOf, isArea, isInside, isPoints, pathsOf } from "../../shapes/geometry.ts";
import type { Point } from "../../shapes/point.ts";
import { shapeOf } from "./drawing_tools.ts";
import { digits, measure } from "./measure.ts";

export const COUNTING_FIELD = "counting field";

export function isCountingField({ geometry, properties }: Annotation): boolean {
  return properties.metadata?.[SHAPE] === COUNTING_FIELD && isArea(geometry);
}

export function squareOf([x, y]: Point, areaMm2: number, [across, down]: PixelSize): Geometry {
  const halfUm = 500 * Math.sqrt(areaMm2);
  return shapeOf(
    "rectangle",
    [
      [x - halfUm / across, y - halfUm / down],
      [x + halfUm / across, y + halfUm / down],
    ],
    0,
  );
}

/** Such as "7 points in 2 mm²: 3.5 per mm²". The area is measured, because the field may have been reshaped. */
export function densityText(
  field: Annotation,
  annotations: readonly Annotation[],
  slide: SlideInfo | undefined,
): string {
  const pixel = pixelSize(slide);
  if (!slide || !pixel) return "";
  const areaMm2 = measure(field, pixel) / 1e6;
  const byClass = new Map<string, number>();
  for (const annotation of annotations.filter(({ geometry }) => isPoints(geometry))) {
    const inside = pathsOf(annotation.geometry)
      .flat()
      .filter((point) => isInside(field.geometry, point)).length;
    if (inside > 0) byClass.set(classOf(annotation), (byClass.get(classOf(annotation)) ?? 0) + inside);
  }
  const points = [...byClass.values()].reduce((sum, number) => sum + number, 0);
  const classes = [...byClass].map(([name, number]) => `${name || "no class"} ${digits(number / areaMm2)}`);
  const { minX, minY, maxX, maxY } = boundsOf(field.geometry);
  return dotted(
    `${plural(points, "point")} in ${digits(areaMm2)} mm²: ${digits(points / areaMm2)} per mm²`,
    byClass.size > 1 && classes.join(", "),
    (minX < 0 || minY < 0 || maxX > slide.width || maxY > slide.height) &&
      "too low, because the field reaches beyond the scan",
  );
}
