// Reads the versions of annotations that the server stores.

import type { AnnotationApi } from "../../api/consultation.ts";
import type { AnnotationPage, AnnotationVersion } from "../../api/generated.ts";
import { readFeatures } from "../../shapes/geojson.ts";
import type { Annotation } from "../../shapes/annotation.ts";

/** Stored ids have no control characters. */
const PART_SEPARATOR = "\n";

export function annotationsPath(slideId: string): string {
  return `/v1/materials/${slideId}/annotations`;
}

/** None if the feature is deleted or cannot be drawn. Several if it has child objects or a collection of geometries. */
export function shapesOf({ id, feature }: AnnotationVersion): Annotation[] {
  if (!feature) return [];
  try {
    return readFeatures(feature).map((annotation, part) => ({ ...annotation, id: part === 0 ? id : `${id}${PART_SEPARATOR}${part}` }));
  } catch {
    return [];
  }
}

export function storedIdOf(shapeId: string): string {
  return shapeId.split(PART_SEPARATOR)[0] ?? shapeId;
}

/** The replaced versions of the annotations that `isWanted` accepts, the last replaced one first. */
export async function loadHistory(api: AnnotationApi, slideId: string, isWanted: (id: string) => boolean): Promise<AnnotationVersion[]> {
  const found: AnnotationVersion[] = [];
  for (let since = 0; ; ) {
    const page = await api.get<AnnotationPage>(`${annotationsPath(slideId)}?history=true&repaired=true&since=${since}`);
    found.push(...page.items.filter(({ id, feature }) => feature && isWanted(id)));
    if (!page.more) return found.reverse();
    since = page.version;
  }
}
