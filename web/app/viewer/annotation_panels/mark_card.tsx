// The selected mark's comment, questions and replies, over the slide. A link to a mark opens with it.

import { useMemo } from "preact/hooks";
import { draftName } from "../../cases/notes.tsx";
import { isGuest } from "../../services.ts";
import { Button, type Child, IconButton } from "../../ui/controls.tsx";
import { drafts, setDraft } from "../../ui/drafts.ts";
import { follow } from "../../ui/hooks.ts";
import { copyText } from "../../ui/notices.tsx";
import { namesHidden } from "../../ui/privacy.ts";
import type { Pane } from "../panes/pane.tsx";
import { commentOf } from "../../shapes/annotation.ts";
import { moveBesideCard } from "./beside_card.ts";
import { CommentField } from "./form.tsx";
import { titleOf } from "./list.tsx";
import { EditButton, MarkThread } from "./mark_parts.tsx";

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
