// The selected mark's comment, questions and replies, over the slide. A link to a mark opens with it.

import { useLayoutEffect, useMemo } from "preact/hooks";
import { colleagueChoices } from "../../people/colleagues.ts";
import { draftName, Thread, useNotes } from "../../cases/notes.tsx";
import { isGuest } from "../../services.ts";
import { Button, type Child, Disclosure, IconButton } from "../../ui/controls.tsx";
import { drafts, setDraft } from "../../ui/drafts.ts";
import { follow, useLoad } from "../../ui/hooks.ts";
import { copyText } from "../../ui/notices.tsx";
import { namesHidden } from "../../ui/privacy.ts";
import type { Pane } from "../panes/pane.tsx";
import { useCaseOf } from "../pane_controls.tsx";
import { commentOf } from "../../shapes/annotation.ts";
import { moveBesideCard } from "./beside_card.ts";
import type { AnnotationEditor } from "../annotations/editor.ts";
import { CommentField } from "./form.tsx";
import { titleOf } from "./list.tsx";
import { peopleIn, writersOf } from "./people_to_ask.ts";
import { storedIdOf } from "../annotations/server_versions.ts";

export function MarkCard({ pane }: { pane: Pane }): Child {
  const { editor, editor: { selected }, storage } = pane;
  for (const model of [editor, storage]) follow(model);
  const watchSize = useMemo(() => {
    const observer = new ResizeObserver(([entry]) => entry && editor.selected && moveBesideCard(editor.selected, pane.viewer, entry.target));
    return (card: Element | null): void => (card ? observer.observe(card) : observer.disconnect());
  }, [selected?.id]);
  // It would be in the way of somebody who measures or counts.
  return selected && editor.visible && editor.tool === "select" && (
    <section key={selected.id} ref={watchSize} class="mark-card glass" aria-label="Selected annotation">
      <div class="control-row">
        <strong>{titleOf(selected)}</strong>
        {!editor.model.isLocked(selected.id) && <EditButton editor={editor} />}
        {editor.isEditing && editor.model.canUndo && <IconButton icon="undo" label="Undo" keys="Ctrl Z" onClick={() => editor.undo()} />}
        <IconButton icon="close" label="Deselect" keys="Esc" onClick={() => editor.select(undefined)} />
      </div>
      {isGuest && editor.isEditing ? <CommentField editor={editor} annotation={selected} /> : commentOf(selected) && <p class="note-text">{commentOf(selected)}</p>}
      <MarkThread pane={pane} id={selected.id} />
    </section>
  );
}

export function EditButton({ editor }: { editor: AnnotationEditor }): Child {
  follow(editor);
  return <Button title="Move the shape or its corners" aria-pressed={editor.isEditing} onClick={() => editor.toggleEditing()}>Edit shape</Button>;
}

/** `isFolded` hides a thread that has nothing in it. */
export function MarkThread({ pane, id, isFolded }: { pane: Pane; id: string; isFolded?: boolean }): Child {
  follow(pane.storage);
  const sync = pane.storage.current;
  const annotation = storedIdOf(id);
  const team = useCaseOf(pane)?.team;
  const path = !isGuest && sync?.mayChange ? `/v1/materials/${sync.slideId}/notes` : undefined;
  const ofSlide = useNotes(path);
  const notes = ofSlide.filter((note) => note.annotation === annotation);
  const isInCase = pane.material?.case !== undefined;
  const space = path && !isInCase ? pane.material?.space : undefined;
  const writers = useLoad(() => (space ? writersOf(space) : undefined), [space]).value;
  const choices = isInCase ? colleagueChoices(team) : { ...peopleIn(ofSlide), ...writers };
  useLayoutEffect(() => focusTextOfArrow(pane.editor));
  if (!sync || !path) return null;
  const thread = <Thread path={path} notes={notes} annotation={annotation} choices={choices} whenStored={() => sync.catchUp()} />;
  if (!isFolded) return thread;
  return <Disclosure kind="versions" title="Questions" opens={pane.editor.wantsText || notes.length > 0 || drafts().has(draftName(path, annotation))}>{thread}</Disclosure>;
}

function focusTextOfArrow(editor: AnnotationEditor): void {
  if (!editor.wantsText) return;
  const field = [...document.querySelectorAll<HTMLElement>(":is(.mark-card, .annotation-form) textarea")].at(-1);
  if (!field) return;
  editor.wantsText = false;
  field.toggleAttribute("data-untouched", true);
  field.addEventListener("input", () => field.removeAttribute("data-untouched"));
  field.focus();
}

/** Unsent text whose annotation has been deleted. It has no other field to appear in. */
export function StrandedDrafts({ pane: { id, editor: { model }, storage } }: { pane: Pane }): Child {
  for (const part of [model, storage]) follow(part);
  if (!storage.current?.loaded || namesHidden.value) return null;
  const prefix = draftName(`/v1/materials/${id}/notes`);
  const stranded = [...drafts()].filter(([name]) => name.startsWith(prefix) && !model.get(name.slice(prefix.length)));
  return stranded.map(([name, text]) => (
    <div key={name} class="mark-card glass" role="alert">
      <strong>Not sent, because its annotation was deleted</strong>
      <p class="note-text">{text}</p>
      <div class="control-row"><Button onClick={() => copyText(text, "Text")}>Copy</Button><Button onClick={() => setDraft(name, "")}>Discard</Button></div>
    </div>
  ));
}
