// Signed notes on a case, and the questions and replies on a mark.

import { useMemo, useState } from "preact/hooks";
import { randomKey } from "../api/api.ts";
import type { Case, CreateNote, Note } from "../api/generated.ts";
import { inputProblem, Problem } from "../api/problem.ts";
import { localTime } from "../format.ts";
import { isAdministrator } from "../live/identity.ts";
import { api, store } from "../services.ts";
import { Button, type Child, ErrorText, IconButton } from "../ui/controls.tsx";
import { confirm, useSending } from "../ui/dialog.tsx";
import { drafts, setDraft } from "../ui/drafts.ts";
import { Labelled, Select } from "../ui/fields.tsx";
import { reloadAll, useLive } from "../ui/hooks.ts";
import { notices } from "../ui/notices.tsx";
import { namesHidden } from "../ui/privacy.ts";
import { colleagueChoices, personName } from "../people/colleagues.ts";

/** In case events do not arrive. */
const EVERY_MS = 30_000;
const UNCHOSEN = "unchosen";

export function isFromGuest({ by }: Note): boolean {
  return by.startsWith("share-");
}

export function draftName(path: string, annotation = ""): string {
  return `${path} ${annotation}`;
}

/** Loads a list that changes with notes. It stays during an outage. */
export function useNotes<T = Note>(path: string | undefined): T[] {
  const known = useMemo(() => ({ items: [] as T[] }), [path]);
  const { value } = useLive(() => (path ? api.get<T[]>(path) : undefined), [path, store.state.noteEvents], EVERY_MS);
  return (known.items = value ?? known.items);
}

interface ThreadProps {
  path: string;
  notes: Note[];
  annotation?: string;
  /** Those who can be asked: names by user id. */
  choices: Record<string, string>;
  /** Resolves when the annotation is stored. */
  whenStored?: () => Promise<void>;
}

export function Thread({ path, notes, annotation, choices, whenStored }: ThreadProps): Child {
  const { me } = store.state;
  const own = me?.user?.id ?? me?.name ?? "";
  const key = draftName(path, annotation);
  const text = drafts().get(key) ?? "";
  const { [own]: _, ...people } = choices;
  const [chosen, choose] = useState<string>();
  const to = chosen ?? notes.findLast(({ by, to }) => by in people && (annotation || to?.id === own))?.by ?? (annotation && Object.keys(people).length > 0 ? UNCHOSEN : "");
  // After a lost response, sending again must not double the note.
  const request = useMemo(randomKey, [text, to]);
  const { isSending, error, send } = useSending();
  const add = async (): Promise<void> => {
    if (to === UNCHOSEN) throw inputProblem("Not sent", "nobody would be told", "Choose whom to ask, or “Notify nobody”.");
    await whenStored?.();
    await api.post(path, { text, ...(annotation && { annotation }), ...(to && { to }) } satisfies CreateNote, request).catch(explainRefusal);
    setDraft(key, "");
    if (annotation && !to) notices.show("The note is saved. Nobody was notified.");
    await reloadAll();
  };
  const explainRefusal = (thrown: unknown): never => {
    // The server names the slide and the person by their ids.
    if (thrown instanceof Problem && thrown.detail.includes("is not among those who work on")) {
      throw inputProblem("Not sent", `${people[to] ?? to} cannot read the notes here`, "Ask somebody who may annotate this slide.");
    }
    throw thrown;
  };
  const remove = ({ number, text }: Note): void => void confirm("Delete this note?", text, "Delete", () => api.delete(`${path}/${number}`)).then(reloadAll);
  if (namesHidden.value) return notes.length > 0 && <p class="muted">Notes are hidden with the names.</p>;
  return (
    <form class="thread" onSubmit={(event) => (event.preventDefault(), send(add))}>
      <div aria-live="polite">
        {notes.map((note) => (
          <article key={note.number} class="note">
            <p class="muted"><strong>{note.signature}</strong>{note.to && ` to ${personName(note.to)}`} {localTime(note.at)}</p>
            <p class="note-text">{note.text}</p>
            {(note.by === own || isAdministrator()) && <IconButton icon="close" label="Delete the note" onClick={() => remove(note)} />}
          </article>
        ))}
      </div>
      <Labelled title={annotation ? (notes.length > 0 ? "Reply" : "Ask a colleague") : "New note"} hint={notes.slice(-1).some(isFromGuest) ? "The guest does not see notes" : undefined}>
        <textarea class="prose" rows={2} required readonly={isSending} value={text} onInput={(event) => setDraft(key, event.currentTarget.value)} />
      </Labelled>
      <div class="control-row">
        <div class="field"><Select aria-label="Person to notify" options={{ ...(to === UNCHOSEN && { [UNCHOSEN]: "Whom to ask?" }), ...people, "": "Notify nobody" }} value={to} choose={choose} /></div>
        <Button type="submit" aria-disabled={isSending}>Send</Button>
      </div>
      <ErrorText text={error} />
    </form>
  );
}

export function CaseNotes({ of: { id, team } }: { of: Case }): Child {
  const path = `/v1/cases/${id}/notes`;
  return <Thread key={id} path={path} notes={useNotes(path)} choices={colleagueChoices(team)} />;
}
