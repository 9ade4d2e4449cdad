// The selected mark's name, class, colour and comment.

import { h, setText, setVisible } from "../../dom.ts";
import { fromHex } from "../../pixels/adjustment.ts";
import { pixelSize } from "../../pixels/scale.ts";
import { controlRow, labelled, textButton } from "../controls.ts";
import type { SlideViewer } from "../slide_viewer.ts";
import { classNamed } from "./classes.ts";
import type { MarkEditor } from "./editor.ts";
import { COMMENT, type Mark, type Properties, classOf, colourOf, commentOf, withProperties } from "./mark.ts";
import { kindOf, measureText } from "./measure.ts";

export const NAME_LENGTH_MAX = 200;
const COMMENT_LENGTH_MAX = 4_000;
/** Id of the list that suggests the slide's classes. */
export const CLASS_LIST = "mark-classes";

interface Field {
  input: HTMLInputElement | HTMLTextAreaElement;
  read: (mark: Mark) => string;
  write: (value: string, mark: Mark) => Partial<Properties>;
}

export function createMarkForm(editor: MarkEditor, viewer: SlideViewer): HTMLElement {
  const { model } = editor;
  const name = h("input", { maxlength: NAME_LENGTH_MAX });
  const className = h("input", { maxlength: NAME_LENGTH_MAX, list: CLASS_LIST });
  const colour = h("input", { type: "color", "aria-label": "Colour" });
  const comment = h("textarea", { rows: 2, maxlength: COMMENT_LENGTH_MAX });
  const fields: Field[] = [
    { input: name, read: (mark) => mark.properties.name ?? "", write: (value) => ({ name: value.trim() || undefined }) },
    { input: className, read: classOf, write: (value) => ({ classification: classNamed(value, model.all()) }) },
    { input: colour, read: colourOf, write: (value) => ({ color: fromHex(value) }) },
    { input: comment, read: commentOf, write: (value, mark) => ({ metadata: { ...mark.properties.metadata, [COMMENT]: value || undefined } }) },
  ];
  const heading = h("h3");
  const remove = textButton("Delete", () => {
    editor.deleteSelected();
    viewer.focus();
  });
  const element = h(
    "div",
    { class: "mark-form", role: "group", "aria-label": "Selected mark", hidden: true },
    controlRow(heading, colour),
    controlRow(labelled("Name", name), labelled("Class", className)),
    labelled("Comment", comment),
    remove,
  );

  let shown: Mark | undefined;
  /** The field with text that is not in the model yet. */
  let unsaved: Field | undefined;
  const save = (): void => {
    const [field, mark] = [unsaved, shown && model.get(shown.id)];
    unsaved = undefined;
    if (field && mark) model.edit({ put: [withProperties(mark, field.write(field.input.value, mark))] });
  };
  for (const field of fields) {
    field.input.oninput = () => (unsaved = field);
    field.input.onchange = save;
  }
  // The browser's Back button leaves the slide without ending the input.
  window.addEventListener("popstate", save, { capture: true });
  editor.onChange(() => {
    if (editor.selected?.id !== shown?.id) save();
    if (editor.selected === shown) return;
    shown = editor.selected;
    setVisible(element, shown !== undefined);
    if (!shown) return;
    setText(heading, `${kindOf(shown)} ${measureText(shown, pixelSize(viewer.slide))}`);
    for (const field of fields) if (field !== unsaved) field.input.value = field.read(shown);
  });
  return element;
}
