// What a consultation's guest has beside the slide: the question, the tray, and a place for the opinion.

import { consultationKey, consultedPath } from "../api/consultation.ts";
import type { Consultation } from "../api/generated.ts";
import { leftOutText } from "../files/link_contents.tsx";
import { localTime, plural } from "../format.ts";
import { api } from "../services.ts";
import { Button, type Child, Disclosure } from "../ui/controls.tsx";
import { useSending } from "../ui/dialog.tsx";
import { drafts, setDraft } from "../ui/drafts.ts";
import { Labelled } from "../ui/fields.tsx";
import { reloadAll } from "../ui/hooks.ts";
import { Icon } from "../ui/icons.tsx";
import { notices } from "../ui/notices.tsx";
import { namesHidden } from "../ui/privacy.ts";
import { Tray } from "./tray/tray.tsx";
import { openTray, type TraySlide, trayLabel } from "./tray/tray_slides.ts";

const DRAFT = "opinion";

export function GuestSidebar({
  of: { name, question, opinions = [], downloads, expires_at: end, left_out: leftOut },
}: {
  of: Consultation;
}): Child {
  const download = (slide: TraySlide): Child =>
    downloads && (
      <a
        class="tool"
        href={consultedPath("files", slide.material.name)}
        target="_blank"
        rel="noreferrer"
        aria-label={`Download ${trayLabel(slide)}`}
      >
        <Icon name="download" />
      </a>
    );
  return (
    <nav class="list" aria-label="Slides">
      <div class="list-part">
        <div class="case-notes">
          {!namesHidden.value && (
            <>
              <strong>{name}</strong>
              <p class="note-text">{question}</p>
            </>
          )}
          <p class="muted">This link ends on {localTime(end)}.</p>
          {Boolean(leftOut) && <p class="muted">{leftOutText(leftOut)}</p>}
        </div>
        <div class="file-results">
          <Tray slides={openTray() ?? []} layout="rows" controls={download} />
        </div>
        {!namesHidden.value && <OpinionForm sent={opinions} />}
      </div>
    </nav>
  );
}

function OpinionForm({ sent }: { sent: string[] }): Child {
  const text = drafts().get(DRAFT) ?? "";
  const { isSending, error, send } = useSending();
  const submit = (event: Event): void => {
    event.preventDefault();
    send(async () => {
      await api.post("/v1/consultation/opinions", { key: consultationKey(), text });
      setDraft(DRAFT, "");
      notices.show("Your opinion was sent.");
      await reloadAll();
    });
  };
  return (
    <form class="thread case-notes opinion" onSubmit={submit}>
      {sent.length > 0 && (
        <Disclosure kind="versions" title={`You have sent ${plural(sent.length, "opinion")}`}>
          {sent.map((opinion) => (
            <p key={opinion} class="note note-text">
              {opinion}
            </p>
          ))}
        </Disclosure>
      )}
      <Labelled title="Your opinion" error={error}>
        <textarea
          class="prose"
          rows={4}
          required
          readonly={isSending}
          value={text}
          onInput={(event) => setDraft(DRAFT, event.currentTarget.value)}
        />
      </Labelled>
      <Button type="submit" kind="primary" aria-disabled={isSending}>
        Send the opinion
      </Button>
    </form>
  );
}
