// The selected annotation's name, class, colour and comment.

import { h, setText, setVisible } from "../../dom.ts";
import { fromHex } from "../../pixels/adjustment.ts";
import { pixelSize } from "../../pixels/scale.ts";
import { controlRow, labelled, textButton } from "../panel_widgets.ts";
import type { SlideViewer } from "../slide_viewer.ts";
import { classNamed } from "./classes.ts";
import type { AnnotationEditor } from "./editor.ts";
import { COMMENT, type Annotation, type Properties, classOf, colourOf, commentOf, withProperties } from "./annotation.ts";
import { kindOf, measureText } from "./measure.ts";

export const NAME_LENGTH_MAX = 200;
const COMMENT_LENGTH_MAX = 4_000;
/** Id of the list that suggests the slide's classes. */
export const CLASS_LIST = "annotation-classes";

interface Field {
  input: HTMLInputElement | HTMLTextAreaElement;
  read: (annotation: Annotation) => string;
  write: (value: string, annotation: Annotation) => Partial<Properties>;
}

export function createAnnotationForm(editor: AnnotationEditor, viewer: SlideViewer, extras: HTMLElement[]): HTMLElement {
  const { model } = editor;
  const name = h("input", { maxlength: NAME_LENGTH_MAX });
  const className = h("input", { maxlength: NAME_LENGTH_MAX, list: CLASS_LIST });
  const colour = h("input", { type: "color", "aria-label": "Colour" });
  const comment = h("textarea", { rows: 2, maxlength: COMMENT_LENGTH_MAX });
  const fields: Field[] = [
    { input: name, read: (annotation) => annotation.properties.name ?? "", write: (value) => ({ name: value.trim() || undefined }) },
    { input: className, read: classOf, write: (value) => ({ classification: classNamed(value, model.all()) }) },
    { input: colour, read: colourOf, write: (value) => ({ color: fromHex(value) }) },
    { input: comment, read: commentOf, write: (value, annotation) => ({ metadata: { ...annotation.properties.metadata, [COMMENT]: value || undefined } }) },
  ];
  const heading = h("h3");
  const remove = textButton("Delete", () => {
    editor.deleteSelected();
    viewer.focus();
  });
  const element = h(
    "div",
    { class: "annotation-form", role: "group", "aria-label": "Selected annotation", hidden: true },
    controlRow(heading, colour),
    controlRow(labelled("Name", name), labelled("Class", className)),
    labelled("Comment", comment),
    ...extras,
    remove,
  );

  let shown: Annotation | undefined;
  /** The field with text that is not in the model yet, and its value before the typing began. */
  let typing: { field: Field; before: string } | undefined;
  const save = (): void => {
    if (!typing || !shown) return;
    const { field, before } = typing;
    typing = undefined;
    // A colleague may have deleted the annotation, or changed the same field.
    const annotation = model.get(shown.id) ?? shown;
    const changed = withProperties(annotation, field.write(field.input.value, annotation));
    if ([before, field.read(changed)].includes(field.read(annotation))) return model.edit({ put: [changed] });
    field.input.value = field.read(annotation);
    if (field.read(changed) !== before) model.keepBoth(changed);
  };
  for (const field of fields) {
    field.input.oninput = () => {
      if (typing?.field !== field) save();
      typing ??= shown && { field, before: field.read(shown) };
    };
    field.input.onchange = field.input.onblur = save;
  }
  model.finishInput = save;
  editor.onChange(() => {
    if (editor.selected?.id !== shown?.id) save();
    const locked = model.isLocked(editor.selectedId ?? "");
    name.readOnly = className.readOnly = comment.readOnly = colour.disabled = remove.hidden = locked;
    if (editor.selected === shown) return;
    shown = editor.selected;
    setVisible(element, shown !== undefined);
    if (!shown) return;
    setText(heading, `${kindOf(shown)} ${measureText(shown, pixelSize(viewer.slide))}`);
    for (const field of fields) if (field !== typing?.field) field.input.value = field.read(shown);
  });
  return element;
}
