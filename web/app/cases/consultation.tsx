// Creates a consultation, and shows the case to its guest.

import { useState } from "preact/hooks";
import { consultationKey, consulted, unlockConsultation } from "../api/consultation.ts";
import type { Case, Consultation, CreatedConsultation, SentConsultation } from "../api/generated.ts";
import { linkForOthers } from "../api/link_for_others.ts";
import { asProblem, type Problem } from "../api/problem.ts";
import { repeatablePost } from "../api/repeated_post.ts";
import { pagePath } from "../base_path.ts";
import { leftOutText, linkContents } from "../files/link_contents.tsx";
import { whyOffline } from "../api/sources.ts";
import { localTime, plural } from "../format.ts";
import { Frame } from "../frame/frame.tsx";
import { failureText } from "../runs/run_format.ts";
import { api, navigate, openMaterial, store } from "../services.ts";
import { Button, type Child, Chip, ErrorText, MessageCard } from "../ui/controls.tsx";
import { openForm, showSecret } from "../ui/dialog.tsx";
import { amount, checkbox, DAY_S, prose, text } from "../ui/dialog_fields.tsx";
import { entriesOf } from "../ui/fields.tsx";
import { takeFocus, useListener, useLive } from "../ui/hooks.ts";
import { namesHidden } from "../ui/privacy.ts";
import { sealingKey } from "../api/sealed_storage.ts";
import { nameOfLogin } from "../people/colleagues.ts";
import { useNotes } from "./notes.tsx";
import { openTray } from "./tray/tray_slides.ts";

const EVERY_MS = 5_000;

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

/** The whole page of a guest. */
export function GuestPage(): Child {
  useListener("hashchange", () => pagePath() === "/consult" && location.reload());
  const load = async (passcode?: string): Promise<Problem | undefined> => {
    try {
      if (!consultationKey()) await unlockConsultation(api, passcode);
      consulted.value = await api.post<Consultation>("/v1/consultation/case", { key: consultationKey() });
      // The 32 digits of the guest's secret.
      sealingKey.value ??= new TextEncoder().encode(consultationKey()?.split(".")[1]);
      const first = openTray()?.[0]?.material;
      if (first && !store.state.openId) navigate(`/view/${first.id}`, true);
      else openMaterial.refreshNow();
      return undefined;
    } catch (thrown) {
      const problem = asProblem(thrown, api.server);
      // Loading again drops the pictures of a link that has ended.
      if (consulted.value && !problem.retryable) location.reload();
      return problem;
    }
  };
  const [{ value: problem }, [refusal, refuse]] = [useLive(load, [], EVERY_MS), useState<Problem>()];
  if (consulted.value?.slides.length) return <Frame />;
  const submit = (event: Event): void => (event.preventDefault(), void load(entriesOf(event.target as HTMLFormElement)["passcode"]).then(refuse));
  return (
    <main class="stage-message">
      <MessageCard icon="slide" title="Consultation">
        {problem?.code !== "wrong_login" ? <p>{problem ? failureText(problem.detail) : consulted.value ? `There are no slides here now. ${leftOutText(consulted.value.left_out)}` : "Opening …"}</p> : (
          <form class="login" onSubmit={submit}>
            <input name="passcode" type="password" aria-label="Passcode" placeholder="Passcode" autocomplete="off" required ref={takeFocus} />
            <Button type="submit" kind="primary">Open the case</Button>
            <ErrorText text={refusal && (refusal.code === "wrong_login" ? "The passcode is wrong." : failureText(refusal.detail))} />
          </form>
        )}
      </MessageCard>
    </main>
  );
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
