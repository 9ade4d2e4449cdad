// Connects the annotations to the viewer, the panel, the keyboard, the address and the server.

import { h, setVisible } from "../../dom.ts";
import { pixelSize } from "../../pixels/scale.ts";
import type { ViewerDeps } from "../deps.ts";
import { controlRow, iconButton } from "../panel_widgets.ts";
import { isOnSlide } from "../shortcut_listener.ts";
import type { ViewerLayout } from "../viewer_layout.ts";
import { createAnalyseButton } from "./analyse_button.ts";
import { createClassTable } from "./class_table.ts";
import { AnnotationEditor } from "./editor.ts";
import { createExportButton } from "./export_file.ts";
import { FileImport } from "./import_file.ts";
import { OriginChoice } from "./origin_choice.ts";
import { createAnnotationForm } from "./form.ts";
import { createHistory } from "./version_history.ts";
import { AnnotationLayer } from "./layer.ts";
import { linkSelection } from "./selection_in_url.ts";
import { createAnnotationList } from "./list.ts";
import { AnnotationModel } from "./model.ts";
import { createSaveStatus } from "./save_status.ts";
import { TOOLS, type Tool } from "./drawing_tools.ts";
import { SpatialIndex } from "./spatial_index.ts";
import { AnnotationStorage } from "./sync_scheduler.ts";

export function connectAnnotations(deps: ViewerDeps): void {
  const { layout } = deps;
  const { viewer } = layout;
  const model = new AnnotationModel();
  const storage = new AnnotationStorage(model, deps);
  const index = new SpatialIndex(model);
  const editor = new AnnotationEditor(model, index, viewer);
  new AnnotationLayer(editor, index, viewer);
  viewer.gestures.add(editor);
  viewer.onSlide(() => {
    // Stored annotations belong to the first image of a file.
    model.open(viewer.slide?.image ? undefined : viewer.slide?.id);
    editor.setTool("select");
  });
  linkSelection(editor, storage, deps);
  addPanel(editor, storage, deps);
  addEditingKeys(editor, layout);
}

function addPanel(editor: AnnotationEditor, storage: AnnotationStorage, deps: ViewerDeps): void {
  const { layout } = deps;
  const { model } = editor;
  const [classes, list] = [createClassTable(editor), createAnnotationList(editor, layout.viewer)];
  const noScale = h("p", { class: "muted" }, "This slide does not state its pixel size, so lengths and areas are in pixels.");
  const undo = iconButton("undo", "Undo", () => editor.undo(), "Ctrl Z");
  const redo = iconButton("redo", "Redo", () => model.redo(), "Ctrl Y");
  const eye = iconButton("eye", "Show annotations", () => editor.toggleVisible(), "H");
  const update = (): void => {
    // A draft changes with every movement of the pointer, and the panel does not show it.
    if (!list.element.isConnected || editor.draft) return;
    setVisible(noScale, !pixelSize(layout.viewer.slide));
    undo.setAttribute("aria-disabled", String(!model.canUndo));
    redo.setAttribute("aria-disabled", String(!model.canRedo));
    eye.setAttribute("aria-pressed", String(editor.visible));
    classes.update();
    list.update();
  };
  let queued = false;
  editor.onChange(() => {
    if (queued) return;
    queued = true;
    queueMicrotask(() => {
      queued = false;
      update();
    });
  });
  const origins = new OriginChoice(layout.viewer);
  const importer = new FileImport(model, storage, origins, deps);
  const actions = controlRow(undo, redo, eye, controlRow(importer.button, createExportButton(model, origins, layout), importer.chooser));
  const history = createHistory(editor, storage, deps);
  const form = createAnnotationForm(editor, layout.viewer, [history.selected, createAnalyseButton(editor, deps)]);
  const status = createSaveStatus(storage, model, layout);
  const content = [createTools(editor, layout), actions, origins.element, importer.status, status, noScale, classes.element, form, list.element, history.deleted];
  layout.addPanel({ title: "Measure and annotate", icon: "pencil", key: "K", content, onOpen: update });
}

function createTools(editor: AnnotationEditor, layout: ViewerLayout): HTMLElement {
  const stop = (): void => editor.setTool("select");
  let shown: Tool = "select";
  editor.onChange(() => {
    if (editor.tool === shown) return;
    shown = editor.tool;
    layout.setTask(shown === "select" ? undefined : { instruction: TOOLS[shown].instruction, stop });
  });
  const buttons = (Object.keys(TOOLS) as Tool[]).map((tool) => {
    const { key, label } = TOOLS[tool];
    const choose = (): void => {
      editor.setTool(tool);
      layout.viewer.focus();
    };
    const button = iconButton(tool, label, choose, key);
    layout.addKey(key, label, choose);
    editor.onChange(() => button.setAttribute("aria-pressed", String(editor.tool === tool)));
    return button;
  });
  return h("div", { class: "annotation-tools", role: "group", "aria-label": "Drawing tools" }, ...buttons);
}

function addEditingKeys(editor: AnnotationEditor, layout: ViewerLayout): void {
  const { viewer, panes } = layout;
  const pickUp = (): void => viewer.position && editor.pickUp([viewer.position.x, viewer.position.y]);
  const deselect = (): void => {
    editor.setTool("select");
    editor.select(undefined);
  };
  const whenSelected = (...keys: string[]) => (event: KeyboardEvent) => keys.includes(event.key) && editor.visible && editor.selected !== undefined;
  const isLetter = (event: KeyboardEvent, letter: string): boolean => event.key.toUpperCase() === letter;
  layout.addKey("H", "Show or hide annotations", () => editor.toggleVisible());
  layout.addKey("Shift Enter", "Pick up the selected annotation or its corner", pickUp, (event) => whenSelected("Enter")(event) && isOnSlide(event));
  layout.addKey("Esc", "Deselect the annotation", deselect, whenSelected("Escape"));
  layout.addKey("Del", "Delete the selected annotation", () => editor.draft ?? editor.deleteSelected(), whenSelected("Delete", "Backspace"));
  layout.addKey("Ctrl Z", "Undo", () => editor.undo(), (event) => isLetter(event, "Z") && !event.shiftKey);
  layout.addKey("Ctrl Y", "Redo", () => editor.model.redo(), (event) => isLetter(event, "Y") || isLetter(event, "Z"));
  editor.onChange(() => panes.classList.toggle("editing", editor.selected !== undefined));
  viewer.onChange(() => {
    const centre = viewer.drawnPosition;
    if (centre && panes.classList.contains("by-keyboard")) editor.hover([centre.x, centre.y]);
  });
}
