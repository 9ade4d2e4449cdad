// Creates a consultation, and lists those of a case.

import type { Case, CreatedConsultation, SentConsultation } from "../api/generated.ts";
import { linkForOthers } from "../api/link_for_others.ts";
import { repeatablePost } from "../api/repeated_post.ts";
import { leftOutText, linkContents } from "../files/link_contents.tsx";
import { whyOffline } from "../api/sources.ts";
import { localTime, plural } from "../format.ts";
import { api } from "../services.ts";
import { type Child, Chip } from "../ui/controls.tsx";
import { openForm, showSecret } from "../ui/dialog.tsx";
import { amount, checkbox, DAY_S, prose, text } from "../ui/dialog_fields.tsx";
import { namesHidden } from "../ui/privacy.ts";
import { nameOfLogin } from "../people/colleagues.ts";
import { useNotes } from "./notes.tsx";
import { openTray } from "./tray/tray_slides.ts";

export async function createConsultation({ id, name }: Case): Promise<void> {
  const offline = (openTray() ?? []).filter(({ material }) => whyOffline(material)).length;
  const warnings = offline > 0 ? [`Offline, and so not shown to the guest for now: ${plural(offline, "slide")}.`] : [];
  const create = repeatablePost<CreatedConsultation>(api, `/v1/cases/${id}/consultations`);
  const created = await openForm({
    title: `Consultation on ${name}`,
    text: [...warnings, "The link opens the case's slides without an account. You can end it under Manage, Grants.", "The guest reads your question as you write it, whatever the link hides."],
    fields: {
      label: text("For whom"),
      question: prose("Question"),
      expires_in_s: amount("Valid for (days)", DAY_S, 7, 90),
      contents: linkContents(api, { target: { case: id }, consultation: true }),
      passcode: text("Passcode", { optional: true, hint: "At least 6 characters. Send it another way than the link" }),
      annotates: checkbox("Let them annotate", false, "They then see your annotations too"),
      comments: checkbox("Show our comments and authors", false, "Even if identifiers are hidden. A comment may name the patient"),
      downloads: checkbox("Let them download"),
    },
    action: "Create the link",
    send: ({ passcode, question, contents, ...rest }) => create({ ...rest, ...contents, ...(passcode && { passcode }), ...(question && { question }) }),
  });
  if (created) await showSecret("Consultation link", await linkForOthers(api, created.path), leftOutText(created.contents?.left_out));
}

/** The links to a case that still work. */
export function SentConsultations({ of: { id } }: { of: Case }): Child {
  const sent = useNotes<SentConsultation>(`/v1/cases/${id}/consultations`);
  return !namesHidden.value && sent.map(({ guest, sender, question, answered, expires_at: end }) => (
    <details class="muted consultation">
      <summary>Consultation: {guest} <Chip tone={answered ? "good" : "busy"} text={answered ? "Answered in the notes" : "No opinion yet"} /></summary>
      <p class="note-text">{question}</p>
      <p>Sent by {nameOfLogin(sender)}. The link ends on {localTime(end)}.</p>
    </details>
  ));
}
