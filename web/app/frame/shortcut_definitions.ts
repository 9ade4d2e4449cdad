// Keyboard shortcut definitions.

import { finishByKey } from "../cases/next_case.ts";
import { focusSearch, stepSlide } from "../cases/sidebar.tsx";
import { POWERS } from "../pixels/scale.ts";
import { store } from "../services.ts";
import type { Point } from "../shapes/point.ts";
import { attempt, notices } from "../ui/notices.tsx";
import { namesHidden, toggleNames } from "../ui/privacy.ts";
import { type Tool, TOOLS } from "../viewer/annotations/drawing_tools.ts";
import type { AnnotationEditor } from "../viewer/annotations/editor.ts";
import { DOCK_PANELS, toggleTool } from "../viewer/dock.tsx";
import type { SlideViewer } from "../viewer/slide/slide_viewer.ts";
import { ZOOM_STEP } from "../viewer/viewer.tsx";
import type { ViewerLayout } from "../viewer/panes/viewer_layout.ts";
import { isOnSlide, onKey, onLetter, onlyIf, type Shortcut } from "./shortcut_listener.ts";
import { showShortcuts } from "./shortcuts_dialog.tsx";
import { openTool, showSide } from "../sidebars.ts";
import { standsAlone } from "../ui/typing.ts";

const PAN_FRACTION = 0.2;

/** With Shift, for placing points by keyboard. */
const FINE_PAN_FRACTION = 0.005;

const PANS: Record<string, [number, number]> = {
  ArrowLeft: [-1, 0],
  ArrowRight: [1, 0],
  ArrowUp: [0, -1],
  ArrowDown: [0, 1],
};

export function createShortcuts(layout: ViewerLayout): Shortcut[] {
  const onSlide = [...viewShortcuts(layout), ...annotationShortcuts(layout)].map((shortcut) => onlyIf(() => layout.main.viewer.slide, shortcut));
  return [
    ...onSlide,
    onKey("[", "Previous slide of the case or table", ["["], () => stepSlide(-1)),
    onKey("]", "Next slide of the case or table", ["]"], () => stepSlide(1)),
    // Not while the next case is still opening: a second press would close it unseen.
    onlyIf(() => store.state.slide ?? store.state.route.case, onLetter("N", "Finish the case and open the next", () => attempt(finishByKey))),
    onLetter("Z", "Hide labels, names and case numbers", toggleNamesByKey),
    onKey("/", "Search", ["/"], focusSearch),
    onLetter("L", "List of slides", () => showSide("list")),
    onLetter("I", "Details and analysis", () => showSide("side")),
    onKey("?", "This help", ["?"], () => showShortcuts(createShortcuts(layout))),
  ];
}

/** A text with a Z must not show names to an audience. */
async function toggleNamesByKey(): Promise<void> {
  if (!namesHidden.value || (await standsAlone())) toggleNames();
  else notices.show("Names stay hidden: Z shows them only if it is pressed by itself.", "warn", "typing");
}

function viewShortcuts(layout: ViewerLayout): Shortcut[] {
  const viewer = (): SlideViewer => layout.active.viewer;
  return [
    onKey("← ↑ → ↓", "Move; with Shift in small steps", Object.keys(PANS), ({ key, shiftKey }) => {
      const [[across, down], fraction] = [PANS[key] ?? [0, 0], shiftKey ? FINE_PAN_FRACTION : PAN_FRACTION];
      viewer().panBy(across * fraction, down * fraction);
    }),
    onKey("+", "Zoom in", ["+", "="], () => viewer().zoomBy(ZOOM_STEP)),
    onKey("−", "Zoom out", ["-", "_"], () => viewer().zoomBy(1 / ZOOM_STEP)),
    onKey("0", "Whole slide", ["0", "Home"], () => viewer().home()),
    onKey("1 … 6", POWERS.map((power) => `${power}×`).join(", "), [..."123456789"], ({ key }) => viewer().zoomTo(viewer().steps[Number(key) - 1]?.zoom ?? viewer().zoom)),
    onKey("R", "Rotate right", ["r"], () => viewer().rotateBy(90)),
    onKey("Shift R", "Rotate left", ["R"], () => viewer().rotateBy(-90)),
    onLetter("M", "Show or hide analysis results", () => layout.active.overlays.toggle()),
    onLetter("F", "Full screen", () => layout.toggleFullscreen()),
    ...DOCK_PANELS.map(({ key, title }) => onLetter(key, title, () => toggleTool(key))),
  ];
}

function annotationShortcuts(layout: ViewerLayout): Shortcut[] {
  const editor = (): AnnotationEditor => layout.active.editor;
  const centre = (): Point => [layout.active.viewer.position?.x ?? 0, layout.active.viewer.position?.y ?? 0];
  const onSelected = [
    onlyIf(isOnSlide, onKey("Shift Enter", "Pick up the selected annotation or its corner", ["Enter"], () => editor().pickUp(centre()))),
    onKey("Esc", "Deselect the annotation", ["Escape"], () => (editor().setTool("select"), editor().select(undefined))),
    // Somebody who is only asked about a mark has neither chosen to edit nor opened the tools.
    onlyIf(() => editor().isEditing || openTool.value === "K", onKey("Del", "Delete the edited annotation", ["Delete", "Backspace"], () => editor().draft ?? editor().deleteSelected())),
  ];
  return [
    ...(Object.keys(TOOLS) as Tool[]).filter((tool) => TOOLS[tool].key).map((tool) => onLetter(TOOLS[tool].key, TOOLS[tool].label, () => layout.chooseTool(tool))),
    onlyIf((event) => !event.shiftKey && isOnSlide(event), onKey("Enter", "Click at the centre of the view", ["Enter"], () => layout.active.viewer.gestures.handler?.click(centre()))),
    onlyIf(() => layout.task, onKey("Esc", "Stop drawing or aligning", ["Escape"], () => layout.task?.stop())),
    onLetter("H", "Show or hide annotations", () => editor().toggleVisible()),
    ...onSelected.map((shortcut) => onlyIf(() => editor().visible && editor().selected, shortcut)),
    onlyIf(({ shiftKey }) => !shiftKey, onKey("Ctrl Z", "Undo", [..."zZ"], () => editor().undo())),
    onKey("Ctrl Y", "Redo", [..."yYzZ"], () => editor().model.redo()),
  ];
}
