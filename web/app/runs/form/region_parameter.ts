// Parameters that limit an analysis to a drawn region.

import type { FormSchema, ParameterSchema, Values } from "../../api/analysis_types.ts";
import { count } from "../../format.ts";
import { readFeatures } from "../../shapes/geojson.ts";
import { boundsOf } from "../../shapes/geometry.ts";

export function takesRegion(schema: ParameterSchema): boolean {
  return "format" in schema && schema.format === "geojson";
}

/** The name of the pipeline's first parameter for a region. */
export function regionParameter(form: FormSchema | undefined): string | undefined {
  return Object.entries(form?.properties ?? {}).find(([, schema]) => takesRegion(schema))?.[0];
}

export function isRegion(value: unknown): boolean {
  return typeof value === "object" && value !== null && "type" in value && (value.type === "Polygon" || value.type === "MultiPolygon");
}

export function regionOf(parameters: Values | undefined): unknown {
  return Object.values(parameters ?? {}).find(isRegion);
}

/** The name of the annotation or class that the region was taken from. */
export function regionName(parameters: Values | undefined): string {
  const name = (regionOf(parameters) as Values | undefined)?.["name"];
  return typeof name === "string" ? name : "";
}

export function regionBounds(value: unknown): ReturnType<typeof boundsOf> | undefined {
  try {
    const [shape] = readFeatures(structuredClone(value));
    return shape && boundsOf(shape.geometry);
  } catch {
    return undefined;
  }
}

/** Lists of runs leave out the coordinates of a large region. */
export function isAbridged(value: unknown): boolean {
  return isRegion(value) && (value as { coordinates?: unknown[] }).coordinates?.length === 0;
}

export function describeRegion(value: unknown): string {
  if (isAbridged(value)) return "Region with a detailed outline";
  const bounds = regionBounds(value);
  if (!bounds) return "Region with an invalid outline";
  const { minX, minY, maxX, maxY } = bounds;
  return `Region of ${count(maxX - minX)} × ${count(maxY - minY)} px at x ${count(minX)}, y ${count(minY)}`;
}
