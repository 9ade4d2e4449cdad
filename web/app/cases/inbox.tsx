// The questions and replies that wait for this user.

import { useLayoutEffect } from "preact/hooks";
import type { NoteNotice } from "../api/generated.ts";
import { dotted, localTime } from "../format.ts";
import { api, navigate, store } from "../services.ts";
import { ActionButton } from "../ui/actions.tsx";
import { Button, type Child } from "../ui/controls.tsx";
import { Dialog, openDialog } from "../ui/dialog.tsx";
import { notices } from "../ui/notices.tsx";
import { caseName, namesHidden } from "../ui/privacy.ts";
import { useNotes } from "./notes.tsx";

const PATH = "/v1/me/notices";

function addressOf({ on, note: { annotation } }: NoteNotice): string {
  return on.startsWith("case-") ? `/cases/${on}` : `/view/${on}${annotation ? `#annotation=${encodeURIComponent(annotation)}` : ""}`;
}

export function Inbox(): Child {
  const waiting = useNotes<NoteNotice>(PATH);
  const [newest] = waiting;
  useLayoutEffect(() => {
    const key = `microtome.announced.${store.state.me?.user?.id}`;
    if (!newest || Date.parse(newest.note.at) <= Number(localStorage.getItem(key))) return;
    localStorage.setItem(key, String(Date.parse(newest.note.at)));
    const isFromIntake = newest.note.by === "";
    const text = isFromIntake ? `All slides of ${caseName({ id: newest.on, name: newest.name })} have arrived.` : `${newest.note.signature} has written to you.`;
    notices.show(text, "plain", "note", { label: "Open", run: () => navigate(addressOf(newest)) });
  });
  return waiting.length > 0 && <Button kind="primary inbox" onClick={() => openDialog(InboxDialog)}>{waiting.length} for you</Button>;
}

function InboxDialog({ close }: { close: () => void }): Child {
  const entry = (notice: NoteNotice): Child => (
    <article key={notice.note.number} class="note">
      <a href={addressOf(notice)}>{dotted(notice.note.signature, !namesHidden.value && notice.name, localTime(notice.note.at))}</a>
      <p class="note-text">{!namesHidden.value && notice.note.text}</p>
      <ActionButton label="Done" run={() => api.delete(`${PATH}/${notice.note.number}`)} />
    </article>
  );
  return <Dialog title="Questions and replies" close={close}>{useNotes<NoteNotice>(PATH).map(entry)}<p class="muted">Each stays until you reply or choose “Done”.</p></Dialog>;
}
