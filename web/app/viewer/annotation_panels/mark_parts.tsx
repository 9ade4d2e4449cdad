// What the selected mark's card and its form both show: the button that edits it, and its questions.

import { useLayoutEffect } from "preact/hooks";
import { draftName, Thread, useNotes } from "../../cases/notes.tsx";
import { colleagueChoices } from "../../people/colleagues.ts";
import { isGuest } from "../../services.ts";
import { Button, type Child, Disclosure } from "../../ui/controls.tsx";
import { drafts } from "../../ui/drafts.ts";
import { follow, useLoad } from "../../ui/hooks.ts";
import type { AnnotationEditor } from "../annotations/editor.ts";
import { storedIdOf } from "../annotations/server_versions.ts";
import type { Pane } from "../panes/pane.tsx";
import { useCaseOf } from "../panes/pane_case.ts";
import { peopleIn, writersOf } from "./people_to_ask.ts";

export function EditButton({ editor }: { editor: AnnotationEditor }): Child {
  follow(editor);
  return (
    <Button
      title="Move the shape or its corners"
      aria-pressed={editor.isEditing}
      onClick={() => editor.toggleEditing()}
    >
      Edit shape
    </Button>
  );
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
  const thread = (
    <Thread path={path} notes={notes} annotation={annotation} choices={choices} whenStored={() => sync.catchUp()} />
  );
  if (!isFolded) return thread;
  return (
    <Disclosure
      kind="versions"
      title="Questions"
      opens={pane.editor.wantsText || notes.length > 0 || drafts().has(draftName(path, annotation))}
    >
      {thread}
    </Disclosure>
  );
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
