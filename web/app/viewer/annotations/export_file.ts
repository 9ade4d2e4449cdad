// Saves the annotations that the page shows, also those that the server does not have.

import type { Point } from "../../shapes/point.ts";
import { saveFile } from "../slide/save_file.ts";
import type { Annotation } from "../../shapes/annotation.ts";
import { writeGeoJson } from "../../shapes/geojson.ts";
import { shifted } from "../../shapes/geometry.ts";
import type { SlideViewer } from "../slide/slide_viewer.ts";
import type { AnnotationModel } from "./model.ts";
import { boundsOffset, type OriginChoice } from "./origin_choice.tsx";

export function saveAnnotations(annotations: Annotation[], title: string): void {
  saveFile(new Blob([writeGeoJson(annotations)], { type: "application/geo+json" }), title, "geojson");
}

export async function exportAnnotations(model: AnnotationModel, viewer: SlideViewer, origins: OriginChoice, name: string): Promise<void> {
  const offset = boundsOffset(viewer.slide);
  const origin = offset ? await origins.ask("From where is the file to count?", offset) : "slide";
  if (origin) saveAnnotations(model.all().map((annotation) => (offset && origin === "bounds" ? countedFrom(offset, annotation) : annotation)), name);
}

function countedFrom([x, y]: Point, annotation: Annotation): Annotation {
  const { geometry, nucleusGeometry } = annotation;
  return { ...annotation, geometry: shifted(geometry, [-x, -y]), ...(nucleusGeometry && { nucleusGeometry: shifted(nucleusGeometry, [-x, -y]) }) };
}
