// The searchable list of marks, newest first.

import { KeyedList, h, setText, setVisible } from "../../dom.ts";
import { count, plural } from "../../format.ts";
import { pixelSize } from "../../pixels/scale.ts";
import { labelled, textButton } from "../controls.ts";
import type { SlideViewer } from "../slide_viewer.ts";
import type { MarkEditor } from "./editor.ts";
import { boundsOf } from "./geometry.ts";
import { type Mark, classOf, colourOf, commentOf } from "./mark.ts";
import { kindOf, measureText } from "./measure.ts";
import { extentOf } from "./spatial_index.ts";

const PAGE = 50;
/** How much of the view a mark fills when it is opened from the list. */
const VIEW_SHARE = 0.6;

export function createMarkList(editor: MarkEditor, viewer: SlideViewer): { element: HTMLElement; update: () => void } {
  let limit = PAGE;
  let found: Mark[] = [];
  const search = h("input", { type: "search", oninput: () => update(PAGE) });
  const summary = h("p", { class: "muted mark-total" });
  const rows = h("div", { class: "choice-rows mark-rows" });
  const list = new KeyedList(rows, (mark: Mark) => mark.id, ({ id }) => createRow(id, editor, viewer));
  const more = textButton("Show more", () => update(limit + PAGE));
  const remove = textButton("", () => editor.model.edit({ delete: found.map(({ id }) => id) }));
  const searchField = labelled("Find marks", search);

  function update(rowsMax = limit): void {
    limit = rowsMax;
    const wanted = search.value.trim().toLowerCase();
    const all = editor.model.all();
    const matches = (mark: Mark): boolean => `${titleOf(mark)} ${commentOf(mark)}`.toLowerCase().includes(wanted);
    found = wanted === "" ? all : all.filter(matches);
    list.show(found.slice(-limit).reverse());
    const total = `${wanted === "" ? "" : `${count(found.length)} of `}${plural(all.length, "mark")}`;
    setText(summary, all.length === 0 ? "No marks yet. Choose a tool above, or import a GeoJSON file." : total);
    setText(remove, `Delete these ${count(found.length)}`);
    setVisible(remove, wanted !== "" && found.length > 1);
    setVisible(more, found.length > limit);
    setVisible(searchField, all.length > 0);
  }
  editor.model.onOpen(() => {
    search.value = "";
    update(PAGE);
  });
  return { element: h("div", { class: "control-group" }, searchField, summary, remove, rows, more), update };
}

function titleOf(mark: Mark): string {
  return [mark.properties.name || kindOf(mark), classOf(mark)].filter(Boolean).join(" · ");
}

function createRow(id: string, editor: MarkEditor, viewer: SlideViewer): { element: HTMLElement; update: (mark: Mark) => void } {
  const [patch, title, value] = [h("span", { class: "patch" }), h("span"), h("span", { class: "mark-value" })];
  const comment = h("span", { class: "muted" });
  const onclick = (): void => {
    editor.select(id);
    if (editor.selected) goToMark(editor.selected, viewer);
  };
  const element = h("button", { type: "button", onclick }, patch, title, value, comment);
  let shown: Mark | undefined;
  const update = (mark: Mark): void => {
    element.setAttribute("aria-current", String(id === editor.selectedId));
    if (mark === shown) return;
    shown = mark;
    patch.style.background = colourOf(mark);
    setText(title, titleOf(mark));
    setText(value, measureText(mark, pixelSize(viewer.slide)));
    setText(comment, commentOf(mark));
  };
  return { element, update };
}

function goToMark(mark: Mark, viewer: SlideViewer): void {
  const box = boundsOf(mark.geometry);
  const zoom = Math.min(1, (VIEW_SHARE * Math.min(viewer.size.x, viewer.size.y)) / extentOf(box));
  viewer.goTo({ x: (box.minX + box.maxX) / 2, y: (box.minY + box.maxY) / 2, zoom, rotation: viewer.position?.rotation ?? 0 });
}
