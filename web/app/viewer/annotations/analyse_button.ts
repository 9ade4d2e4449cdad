// Opens the analysis form for the selected area.

import { setVisible } from "../../dom.ts";
import { requestAnalysis } from "../../forms/new_analysis_dialog.ts";
import type { ViewerDeps } from "../deps.ts";
import { textButton } from "../panel_widgets.ts";
import type { AnnotationEditor } from "./editor.ts";
import { isArea } from "./geometry.ts";

const PARAMETERS_BYTES_MAX = 64 * 1024;

export function createAnalyseButton(editor: AnnotationEditor, { store, notices }: ViewerDeps): HTMLElement {
  const button = textButton("Analyse this region", () => {
    const { selected, model } = editor;
    if (!selected || model.slideId === undefined) return;
    const { type, coordinates } = selected.geometry;
    const parameters = { region: { type, coordinates } };
    if (JSON.stringify(parameters).length <= PARAMETERS_BYTES_MAX) requestAnalysis({ inputs: [model.slideId], parameters });
    else notices.show("This outline cannot be analysed: it exceeds 64 KiB, about 3 000 corners. Draw a simpler one.", "warn");
  });
  const update = (): void => setVisible(button, store.state.access === "full" && editor.model.slideId !== undefined && editor.selected !== undefined && isArea(editor.selected.geometry));
  editor.onChange(update);
  store.watch(["access"], update);
  return button;
}
