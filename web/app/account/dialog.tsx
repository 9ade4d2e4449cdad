// The dialog for registering, resetting a password or accepting an invitation.

import { signal } from "@preact/signals";
import { useLayoutEffect, useState } from "preact/hooks";
import { type Link, takeLinkFromUrl } from "../api/account_requests.ts";
import { problemText } from "../api/problem.ts";
import { Button, type Child, ErrorText } from "../ui/controls.tsx";
import { Dialog, openDialog, useSending } from "../ui/dialog.tsx";
import { Checkbox, entriesOf, Labelled } from "../ui/fields.tsx";
import { type FieldName, type Step, stepOfLink } from "./dialog_steps.ts";

const FIELDS: Record<FieldName, { title: string; hint?: string; type?: string; autocomplete: string }> = {
  user: { title: "Name or e-mail address", autocomplete: "username" },
  name: { title: "Name", autocomplete: "username" },
  email: { title: "E-mail address", type: "email", autocomplete: "email" },
  password: { title: "Password", type: "password", autocomplete: "current-password" },
  newPassword: { title: "New password", hint: "At least 10 characters", type: "password", autocomplete: "new-password" },
};

/** Opens the dialog for the initial link, and for links entered in the address bar later. */
export function followLinks(first: Link | undefined): void {
  const open = (link: Link | undefined): void => {
    if (link) void openLink(link);
  };
  window.addEventListener("hashchange", () => open(takeLinkFromUrl()));
  open(first);
}

async function openLink(link: Link): Promise<void> {
  try {
    openAccountCard(await stepOfLink(link));
  } catch (thrown) {
    const retry = (): Promise<Step> => stepOfLink(link);
    openAccountCard({ title: "The link cannot be opened", text: problemText(thrown), action: "Try again", run: retry });
  }
}

export function openAccountCard(first: Step): void {
  const step = signal(first);
  void openDialog(({ close }) => {
    const { title, text, action, run, other } = step.value;
    const { isSending, error, send } = useSending();
    const submit = (form: HTMLFormElement): void => (run ? send(async () => (step.value = await run(entriesOf(form)))) : close());
    return (
      <Dialog title={title} kind="account" close={close} submit={submit}>
        <p id="account-text" aria-live="polite">{text}</p>
        <StepFields key={title + action} step={step.value} />
        <ErrorText text={error} />
        <Button type="submit" kind="primary" aria-disabled={isSending}>{action}</Button>
        {other && <Button class="link-button" onClick={() => send(async () => (step.value = other.open()))}>{other.label}</Button>}
      </Dialog>
    );
  }).then(() => step.value.loggedIn && location.reload());
}

function StepFields({ step: { fields = [], values = {} } }: { step: Step }): Child {
  const [isRevealed, reveal] = useState(false);
  useLayoutEffect(() => queueMicrotask(() => document.querySelector<HTMLElement>(".account :is(input:placeholder-shown, .primary)")?.focus()), []);
  const field = (name: FieldName): Child => {
    const { title, hint, type = "text", autocomplete } = FIELDS[name];
    // When registering without a link, the address is needed only for password resets.
    const optional = name === "email" && fields.length > 1;
    return (
      <Labelled title={optional ? `${title} (optional)` : title} hint={hint}>
        <input name={name} type={isRevealed && type === "password" ? "text" : (type as "text")} autocomplete={autocomplete} defaultValue={values[name]} placeholder=" " required={!optional} />
      </Labelled>
    );
  };
  return <>{fields.map(field)}{fields.includes("newPassword") && <Checkbox label="Show the password" checked={isRevealed} set={reveal} />}</>;
}
