// The class of new annotations, and the number of annotations in each class.

import { h, renderIfChanged, setVisible } from "../../dom.ts";
import { count, percent } from "../../format.ts";
import { toHex } from "../../pixels/adjustment.ts";
import { labelled } from "../panel_widgets.ts";
import { type ClassCount, classNamed, countByClass } from "./classes.ts";
import type { AnnotationEditor } from "./editor.ts";
import { CLASS_LIST, NAME_LENGTH_MAX } from "./form.ts";
import { DEFAULT_COLOUR } from "./annotation.ts";

const ROWS_MAX = 50;

export function createClassTable(editor: AnnotationEditor): { element: HTMLElement; update: () => void } {
  const choose = (): void => void (editor.classification = classNamed(input.value, editor.model.all()));
  const input = h("input", { maxlength: NAME_LENGTH_MAX, list: CLASS_LIST, placeholder: "No class", oninput: choose });
  const suggestions = h("datalist", { id: CLASS_LIST });
  const body = h("tbody");
  const head = h("tr", {}, ...["Class", "Points", "Share", "Shapes"].map((title) => h("th", { scope: "col" }, title)));
  const table = h("table", { class: "class-counts" }, h("thead", {}, head), body);

  const row = ({ name, classification, points, shapes }: ClassCount, allPoints: number): HTMLElement => {
    const patch = h("span", { class: "patch" });
    patch.style.background = toHex(classification?.color ?? DEFAULT_COLOUR);
    const onclick = (): void => {
      input.value = name;
      choose();
    };
    const button = h("button", { type: "button", title: "Use for new annotations", onclick }, patch, name || "No class");
    const figures = [count(points), points === 0 ? "" : percent(points / allPoints, 1), count(shapes)];
    return h("tr", {}, h("td", {}, button), ...figures.map((figure) => h("td", {}, figure)));
  };
  const update = (): void => {
    const counts = countByClass(editor.model.all());
    const allPoints = counts.reduce((total, { points }) => total + points, 0);
    const shown = counts.slice(0, ROWS_MAX);
    setVisible(table, counts.some(({ name, points }) => name !== "" || points > 0));
    renderIfChanged(body, [shown, allPoints, counts.length], () => [
      ...shown.map((counted) => row(counted, allPoints)),
      counts.length > ROWS_MAX && h("tr", {}, h("td", { colspan: 4 }, `and ${count(counts.length - ROWS_MAX)} more`)),
    ]);
    renderIfChanged(suggestions, shown, () => shown.map(({ name }) => name !== "" && h("option", { value: name })));
  };
  return { element: h("div", { class: "control-group" }, labelled("Class of new annotations", input), suggestions, table), update };
}
