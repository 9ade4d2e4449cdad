// Import and export of annotations.

import { h } from "../../dom.ts";
import { bytes, count, plural } from "../../format.ts";
import type { ViewerDeps } from "../deps.ts";
import { controlRow, textButton } from "../panel_widgets.ts";
import { saveFile } from "../save_file.ts";
import { FILE_BYTES_MAX, ANNOTATIONS_MAX, readGeoJson, writeGeoJson } from "./geojson.ts";
import { boundsOf } from "./geometry.ts";
import type { Annotation } from "./annotation.ts";
import type { AnnotationModel } from "./model.ts";

export function saveAnnotations(annotations: Annotation[], title: string): void {
  saveFile(new Blob([writeGeoJson(annotations)], { type: "application/geo+json" }), title, "geojson");
}

export function createFileButtons(model: AnnotationModel, deps: ViewerDeps): HTMLElement {
  const chooser = h("input", { type: "file", accept: ".geojson,.json", hidden: true });
  chooser.onchange = () => {
    const file = chooser.files?.[0];
    if (file) void importFile(file, model, deps);
    chooser.value = "";
  };
  const save = textButton("Export", () => saveAnnotations(model.all(), deps.layout.title));
  save.disabled = true;
  model.onChange(() => (save.disabled = model.size === 0));
  return controlRow(textButton("Import", () => chooser.click()), save, chooser);
}

async function importFile(file: File, model: AnnotationModel, { layout, notices }: ViewerDeps): Promise<void> {
  const { slide } = layout.viewer;
  let put;
  try {
    if (file.size > FILE_BYTES_MAX) throw new Error(`it is larger than ${bytes(FILE_BYTES_MAX)}`);
    put = readGeoJson(new Uint8Array(await file.arrayBuffer()));
    if (put.length === 0) throw new Error("it has no shapes");
    put = put.filter(({ id }) => !model.isLocked(id));
    const total = model.size + put.filter(({ id }) => !model.get(id)).length;
    if (total > ANNOTATIONS_MAX) throw new Error(`the slide would have more than ${count(ANNOTATIONS_MAX)} annotations`);
  } catch (thrown) {
    const remedy = "Export the objects that you need as uncompressed GeoJSON, and try again.";
    return notices.show(`${file.name} was not imported: ${(thrown as Error).message}. ${remedy}`, "warn", "import");
  }
  if (!slide || slide.id !== model.slideId) return;
  model.edit({ put });
  const outside = put.filter(({ geometry }) => {
    const { minX, minY, maxX, maxY } = boundsOf(geometry);
    return maxX < 0 || maxY < 0 || minX > slide.width || minY > slide.height;
  }).length;
  const doubt = outside === 0 ? "" : `, ${count(outside)} outside the slide. Check that the file belongs to this slide`;
  notices.show(`Imported ${plural(put.length, "annotation")}${doubt}.`, outside === 0 ? "plain" : "warn", "import");
}
