// Opens the analysis form for the selected area.

import { setVisible } from "../../dom.ts";
import { requestAnalysis } from "../../forms/new_analysis_dialog.ts";
import type { ViewerDeps } from "../deps.ts";
import { textButton } from "../panel_widgets.ts";
import type { AnnotationEditor } from "./editor.ts";
import { isArea } from "./geometry.ts";

export function createAnalyseButton(editor: AnnotationEditor, { store, layout }: ViewerDeps): HTMLElement {
  const button = textButton("Analyse this region", () => {
    const { selected, model } = editor;
    if (!selected || model.slideId === undefined) return;
    // An outline without a plane is shown in all, and is analysed in the one that the user sees.
    const { z, t } = layout.viewer.slide ?? {};
    const { type, coordinates, plane = (z ?? t) && { z: z?.index ?? 0, t: t?.index ?? 0 } } = selected.geometry;
    requestAnalysis({ inputs: [model.slideId], parameters: { region: { type, coordinates, ...(plane && { plane }) } } });
  });
  const update = (): void => setVisible(button, store.state.access === "full" && editor.model.slideId !== undefined && editor.selected !== undefined && isArea(editor.selected.geometry));
  editor.onChange(update);
  store.watch(["access"], update);
  return button;
}
