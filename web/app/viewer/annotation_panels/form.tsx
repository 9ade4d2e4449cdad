// The selected annotation's name, class, colour, comment and history.

import { useSignal } from "@preact/signals";
import { useLayoutEffect } from "preact/hooks";
import { nameOfLogin } from "../../people/colleagues.ts";
import { dotted } from "../../format.ts";
import { fromHex } from "../../pixels/adjustment.ts";
import { pixelSize } from "../../pixels/scale.ts";
import { startAnalysis } from "../../runs/form/analysis_dialog.tsx";
import { isGuest, store } from "../../services.ts";
import { Button, type Child, Disclosure } from "../../ui/controls.tsx";
import { Labelled } from "../../ui/fields.tsx";
import { follow } from "../../ui/hooks.ts";
import type { Pane } from "../panes/pane.tsx";
import { type Annotation, classOf, colourOf, COMMENT, commentOf, type Properties, withProperties } from "../../shapes/annotation.ts";
import { classNamed } from "../annotations/classes.ts";
import { AnnotationEditor } from "../annotations/editor.ts";
import { isArea } from "../../shapes/geometry.ts";
import { kindOf, measureText } from "../annotations/measure.ts";
import type { AnnotationModel } from "../annotations/model.ts";
import { EditButton, MarkThread } from "./mark_parts.tsx";
import { byline, Versions } from "./version_history.tsx";

export const NAME_LENGTH_MAX = 200;

const COMMENT_LENGTH_MAX = 4_000;

/** Id of the list that suggests the slide's classes. */
export const CLASS_LIST = "annotation-classes";

interface Property {
  read: (annotation: Annotation) => string;
  write: (value: string, annotation: Annotation, model: AnnotationModel) => Partial<Properties>;
}

const PROPERTIES = {
  name: { read: (annotation) => annotation.properties.name ?? "", write: (value) => ({ name: value.trim() || undefined }) },
  class: { read: classOf, write: (value, _, model) => ({ classification: classNamed(value, model.all()) }) },
  colour: { read: colourOf, write: (value) => ({ color: fromHex(value) }) },
  comment: { read: commentOf, write: (value, annotation) => ({ metadata: { ...annotation.properties.metadata, [COMMENT]: value || undefined } }) },
} satisfies Record<string, Property>;

/** Otherwise the next key of the viewer would be typed into the field. A suggestion is taken first. */
export function leaveAtEnter({ key, isComposing, target }: KeyboardEvent): void {
  if (key === "Enter" && !isComposing) setTimeout(() => (target as HTMLElement).blur());
}

export function AnnotationForm({ pane, annotation }: { pane: Pane; annotation: Annotation }): Child {
  const { editor, viewer, storage } = pane;
  follow(storage);
  const [locked, stored, mayChange] = [editor.model.isLocked(annotation.id), storage.current?.storedVersion(annotation.id), !isGuest && storage.current?.mayChange];
  const bind = useTyping(editor.model, annotation);
  const creator = stored?.created_by !== stored?.author && `created by ${nameOfLogin(stored?.created_by)}`;
  return (
    <div class="annotation-form" role="group" aria-label="Selected annotation">
      <div class="control-row"><h3>{`${kindOf(annotation)} ${measureText(annotation, pixelSize(viewer.slide))}`}</h3><input type="color" aria-label="Colour" disabled={locked} {...bind(PROPERTIES.colour)} /></div>
      <div class="control-row">
        <Labelled title="Name"><input maxLength={NAME_LENGTH_MAX} onKeyDown={leaveAtEnter} readonly={locked} {...bind(PROPERTIES.name)} /></Labelled>
        <Labelled title="Class"><input maxLength={NAME_LENGTH_MAX} onKeyDown={leaveAtEnter} readonly={locked} list={CLASS_LIST} {...bind(PROPERTIES.class)} /></Labelled>
      </div>
      <Labelled title="Comment"><textarea rows={2} maxLength={COMMENT_LENGTH_MAX} readonly={locked} {...bind(PROPERTIES.comment)} /></Labelled>
      <p class="muted annotation-author">{stored?.author === undefined ? "Not saved" : dotted(byline(stored.author, stored.at), creator)}</p>
      {mayChange && locked && <p class="muted">This is part of a stored group of shapes, which cannot be changed here.</p>}
      {mayChange && !locked && <Disclosure key={stored?.version} kind="versions" title="Earlier versions"><Versions pane={pane} of={annotation.id} /></Disclosure>}
      {store.state.access === "full" && editor.model.slideId && isArea(annotation.geometry) && <Button onClick={() => analyseRegion(pane, annotation)}>Analyse this region</Button>}
      {!locked && <div class="control-row"><EditButton editor={editor} /><Button onClick={() => (editor.deleteSelected(), viewer.focus())}>Delete</Button></div>}
      <MarkThread pane={pane} id={annotation.id} isFolded />
    </div>
  );
}

/** A guest has no colleagues to ask, and says it here. */
export function CommentField({ editor, annotation }: { editor: AnnotationEditor; annotation: Annotation }): Child {
  const bind = useTyping(editor.model, annotation);
  return <Labelled title="Comment"><textarea class="prose" rows={2} maxLength={COMMENT_LENGTH_MAX} {...bind(PROPERTIES.comment)} /></Labelled>;
}

/** Gives a control its value and handlers. Typed text enters the model as one change, when the field is left. */
function useTyping(model: AnnotationModel, shown: Annotation): (property: Property) => object {
  const typing = useSignal<{ property: Property; text: string; before: Annotation } | undefined>(undefined);
  const save = (): void => {
    if (!typing.value) return;
    const { property: { read, write }, text, before } = typing.value;
    typing.value = undefined;
    // A colleague may have deleted the annotation, or changed the same field.
    const current = model.get(before.id) ?? before;
    const changed = withProperties(current, write(text, current, model));
    if ([read(before), read(changed)].includes(read(current))) model.edit({ put: [changed] });
    else if (read(changed) !== read(before)) model.keepBoth(changed);
  };
  useLayoutEffect(() => (model.finishInput = save), []);
  return (property) => ({
    value: typing.value?.property === property ? typing.value.text : property.read(shown),
    onInput: ({ currentTarget }: { currentTarget: { value: string } }) => {
      if (typing.value?.property !== property) save();
      typing.value = { property, text: currentTarget.value, before: typing.value?.before ?? shown };
    },
    onChange: save,
    onBlur: save,
  });
}

/** An outline without a plane is shown in all, and is analysed in the one that the user sees. */
function analyseRegion({ id, viewer: { slide, colours: { selection: { z, t } } } }: Pane, outline: Annotation): void {
  const { type, coordinates, plane = (slide?.z ?? slide?.t) && { z, t } } = outline.geometry;
  const className = classOf(outline).trim();
  // The server names the region of an annotation in the same way.
  const name = outline.properties.name?.trim() || `${className || "Region"} ${outline.id.slice(0, 8)}`;
  const origin = { name, annotation: outline.id, ...(className && { class: className }) };
  startAnalysis({ inputs: [id], parameters: { region: { type, coordinates, ...origin, ...(plane && { plane }) } } });
}
