// The searchable list of annotations, newest first.

import { KeyedList, h, setText, setVisible } from "../../dom.ts";
import { count, plural } from "../../format.ts";
import { pixelSize } from "../../pixels/scale.ts";
import { labelled, textButton } from "../panel_widgets.ts";
import type { SlideViewer } from "../slide_viewer.ts";
import type { AnnotationEditor } from "./editor.ts";
import { boundsOf } from "./geometry.ts";
import { type Annotation, classOf, colourOf, commentOf } from "./annotation.ts";
import { kindOf, measureText } from "./measure.ts";
import { extentOf } from "./spatial_index.ts";

const PAGE = 50;
/** How much of the view an annotation fills when it is opened from the list. */
const VIEW_SHARE = 0.6;

export function createAnnotationList(editor: AnnotationEditor, viewer: SlideViewer): { element: HTMLElement; update: () => void } {
  let limit = PAGE;
  let found: Annotation[] = [];
  const search = h("input", { type: "search", oninput: () => update(PAGE) });
  const summary = h("p", { class: "muted annotation-total" });
  const rows = h("div", { class: "choice-rows annotation-rows" });
  const list = new KeyedList(rows, (annotation: Annotation) => annotation.id, ({ id }) => createRow(id, editor, viewer));
  const more = textButton("Show more", () => update(limit + PAGE));
  const remove = textButton("", () => editor.model.edit({ delete: found.map(({ id }) => id) }));
  const searchField = labelled("Find annotations", search);

  function update(rowsMax = limit): void {
    limit = rowsMax;
    const wanted = search.value.trim().toLowerCase();
    const all = editor.model.all();
    const matches = (annotation: Annotation): boolean => `${titleOf(annotation)} ${commentOf(annotation)}`.toLowerCase().includes(wanted);
    found = wanted === "" ? all : all.filter(matches);
    list.show(found.slice(-limit).reverse());
    const total = `${wanted === "" ? "" : `${count(found.length)} of `}${plural(all.length, "annotation")}`;
    setText(summary, all.length === 0 ? "No annotations yet. Choose a tool above, or import a file." : total);
    setText(remove, `Delete these ${count(found.length)}`);
    setVisible(remove, wanted !== "" && found.length > 1 && !found.some(({ id }) => editor.model.isLocked(id)));
    setVisible(more, found.length > limit);
    setVisible(searchField, all.length > 0);
  }
  editor.model.onOpen(() => {
    search.value = "";
    update(PAGE);
  });
  return { element: h("div", { class: "control-group" }, searchField, summary, remove, rows, more), update };
}

export function titleOf(annotation: Annotation): string {
  return [annotation.properties.name || kindOf(annotation), classOf(annotation)].filter(Boolean).join(" · ");
}

function createRow(id: string, editor: AnnotationEditor, viewer: SlideViewer): { element: HTMLElement; update: (annotation: Annotation) => void } {
  const [patch, title, value] = [h("span", { class: "patch" }), h("span"), h("span", { class: "annotation-value" })];
  const comment = h("span", { class: "muted" });
  const onclick = (): void => {
    editor.select(id);
    if (editor.selected) goToAnnotation(editor.selected, viewer);
  };
  const element = h("button", { type: "button", onclick }, patch, title, value, comment);
  let shown: Annotation | undefined;
  const update = (annotation: Annotation): void => {
    element.setAttribute("aria-current", String(id === editor.selectedId));
    if (annotation === shown) return;
    shown = annotation;
    patch.style.background = colourOf(annotation);
    setText(title, titleOf(annotation));
    setText(value, measureText(annotation, pixelSize(viewer.slide)));
    setText(comment, commentOf(annotation));
  };
  return { element, update };
}

export function goToAnnotation(annotation: Annotation, viewer: SlideViewer): void {
  const box = boundsOf(annotation.geometry);
  const zoom = Math.min(1, (VIEW_SHARE * Math.min(viewer.size.x, viewer.size.y)) / extentOf(box));
  viewer.goTo({ x: (box.minX + box.maxX) / 2, y: (box.minY + box.maxY) / 2, zoom, rotation: viewer.position?.rotation ?? 0 });
}
