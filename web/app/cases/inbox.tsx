// The questions and replies that wait for this user.

import { useLayoutEffect, useRef } from "preact/hooks";
import type { NoteNotice } from "../api/generated.ts";
import { dotted, localTime } from "../format.ts";
import { api, navigate } from "../services.ts";
import { ActionButton } from "../ui/actions.tsx";
import { Button, type Child } from "../ui/controls.tsx";
import { Dialog, openDialog } from "../ui/dialog.tsx";
import { notices } from "../ui/notices.tsx";
import { namesHidden } from "../ui/privacy.ts";
import { useNotes } from "./notes.tsx";

const PATH = "/v1/me/notices";

function addressOf({ on, note: { annotation } }: NoteNotice): string {
  return on.startsWith("case-") ? `/cases/${on}` : `/view/${on}${annotation ? `#annotation=${encodeURIComponent(annotation)}` : ""}`;
}

export function Inbox(): Child {
  const waiting = useNotes<NoteNotice>(PATH);
  const [newest, announced] = [waiting[0], useRef(0)];
  useLayoutEffect(() => {
    if (!newest || newest.note.number <= announced.current) return;
    announced.current = newest.note.number;
    notices.show(`${newest.note.signature} has written to you.`, "plain", "note", { label: "Open", run: () => navigate(addressOf(newest)) });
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
