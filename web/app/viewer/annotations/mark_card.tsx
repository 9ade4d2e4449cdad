// The selected mark's comment, questions and replies, over the slide. A link to a mark opens with it.

import { Thread, useNotes } from "../../cases/notes.tsx";
import { isGuest } from "../../services.ts";
import { Button, type Child, IconButton } from "../../ui/controls.tsx";
import { follow } from "../../ui/hooks.ts";
import type { Pane } from "../pane.tsx";
import { useCaseOf } from "../pane_controls.tsx";
import { commentOf } from "./annotation.ts";
import type { AnnotationEditor } from "./editor.ts";
import { titleOf } from "./list.tsx";
import { storedIdOf } from "./server_versions.ts";

export function MarkCard({ pane }: { pane: Pane }): Child {
  const { editor, editor: { selected }, storage } = pane;
  for (const model of [editor, storage]) follow(model);
  // It would be in the way of somebody who measures or counts.
  return selected && editor.visible && editor.tool === "select" && (
    <section key={selected.id} class="mark-card glass" aria-label="Selected mark">
      <div class="control-row">
        <strong>{titleOf(selected)}</strong>
        {!editor.model.isLocked(selected.id) && <EditButton editor={editor} />}
        {editor.isEditing && editor.model.canUndo && <IconButton icon="undo" label="Undo" keys="Ctrl Z" onClick={() => editor.undo()} />}
        <IconButton icon="close" label="Deselect" keys="Esc" onClick={() => editor.select(undefined)} />
      </div>
      {commentOf(selected) && <p class="note-text">{commentOf(selected)}</p>}
      <MarkThread pane={pane} id={selected.id} />
    </section>
  );
}

export function EditButton({ editor }: { editor: AnnotationEditor }): Child {
  follow(editor);
  return <Button title="Move the shape or its corners (T)" aria-pressed={editor.isEditing} onClick={() => editor.toggleEditing()}>Edit shape</Button>;
}

export function MarkThread({ pane, id }: { pane: Pane; id: string }): Child {
  follow(pane.storage);
  const [sync, annotation, team] = [pane.storage.current, storedIdOf(id), useCaseOf(pane)?.team];
  const path = !isGuest && sync?.mayChange && sync.storedVersion(id) ? `/v1/materials/${sync.slideId}/notes` : undefined;
  const notes = useNotes(path).filter((note) => note.annotation === annotation);
  return path && <Thread path={path} notes={notes} annotation={annotation} team={team} />;
}
