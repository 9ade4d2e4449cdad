// Saves the annotations that the page shows, also those that the server does not have.

import { textButton } from "../panel_widgets.ts";
import type { Point } from "../position_encoding.ts";
import { saveFile } from "../save_file.ts";
import type { ViewerLayout } from "../viewer_layout.ts";
import type { Annotation } from "./annotation.ts";
import { writeGeoJson } from "./geojson.ts";
import { shifted } from "./geometry.ts";
import type { AnnotationModel } from "./model.ts";
import { type OriginChoice, boundsOffset } from "./origin_choice.ts";

export function saveAnnotations(annotations: Annotation[], title: string): void {
  saveFile(new Blob([writeGeoJson(annotations)], { type: "application/geo+json" }), title, "geojson");
}

export function createExportButton(model: AnnotationModel, origins: OriginChoice, layout: ViewerLayout): HTMLElement {
  const button = textButton("Export", async () => {
    const offset = boundsOffset(layout.viewer.slide);
    const origin = offset ? await origins.ask("From where is the file to count?", offset) : "slide";
    if (origin) saveAnnotations(model.all().map((annotation) => (offset && origin === "bounds" ? countedFrom(offset, annotation) : annotation)), layout.title);
  });
  button.disabled = true;
  model.onChange(() => (button.disabled = model.size === 0));
  return button;
}

function countedFrom([x, y]: Point, annotation: Annotation): Annotation {
  const { geometry, nucleusGeometry } = annotation;
  return { ...annotation, geometry: shifted(geometry, [-x, -y]), ...(nucleusGeometry && { nucleusGeometry: shifted(nucleusGeometry, [-x, -y]) }) };
}
