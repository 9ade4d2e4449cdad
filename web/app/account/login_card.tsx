// The login form, for a name and password or a token.

import { useMemo, useRef, useState } from "preact/hooks";
import { getLoginOptions, getRegistration, logIn, logInWithToken } from "../api/account_requests.ts";
import { asProblem } from "../api/problem.ts";
import { goToProvider } from "../api/provider_login.ts";
import { takeLoginMessage } from "../api/session.ts";
import { useRetried } from "../files/preview.tsx";
import { failureText } from "../format.ts";
import { api, loginFailure } from "../services.ts";
import { Button, type Child, ErrorText, MessageCard } from "../ui/controls.tsx";
import { useSending } from "../ui/dialog.tsx";
import { entriesOf } from "../ui/fields.tsx";
import { takeFocus, useLoad } from "../ui/hooks.ts";
import { openAccountCard } from "./dialog.tsx";
import { createStep, forgottenStep, type Step } from "./dialog_steps.ts";

export function LoginCard(): Child {
  const message = useMemo(() => loginFailure ?? takeLoginMessage(), []);
  const [options, [isEmergency, setEmergency], leaving] = [useRetried(getLoginOptions, []), useState(false), useSending((thrown) => failureText(asProblem(thrown, api.server).detail))];
  const takesPasswords = options?.passwords !== false;
  const secret = useRef<HTMLInputElement>(null);
  const { isSending, error, send } = useSending((thrown) => {
    const { title, remedy } = asProblem(thrown, location.origin);
    secret.current?.select();
    return `${title}. ${remedy}`;
  });
  const submit = (event: Event): void => {
    event.preventDefault();
    const { name = "", password = "", token } = entriesOf(event.target as HTMLFormElement);
    send(async () => (await (token ? logInWithToken(token) : logIn(name, password)), location.reload()));
  };
  return (
    <MessageCard icon="slide" title="Log in" kind="problem">
      {message && <p>{message}</p>}
      {options?.provider && <Button kind="primary" aria-disabled={leaving.isSending} onClick={() => leaving.send(() => goToProvider(options))}>Log in with {options.provider}</Button>}
      <ErrorText text={leaving.error} />
      <form class="login" hidden={!takesPasswords && !isEmergency} onSubmit={submit}>
        <input name="name" aria-label="Name" autocomplete="username" placeholder="Name" required ref={takeFocus} />
        <input ref={secret} name="password" type="password" aria-label="Password" autocomplete="current-password" placeholder="Password" required />
        <Button type="submit" kind="primary" aria-disabled={isSending}>Log in</Button>
      </form>
      {error && <p class="error-text refused" role="alert">{error}</p>}
      {takesPasswords ? <AccountLinks /> : !isEmergency && <Button class="link-button" onClick={() => setEmergency(true)}>Emergency administrator</Button>}
      <details class="with-token">
        <summary>Use an access token</summary>
        <form class="token" onSubmit={submit}>
          {/* Other characters cannot be sent in a header. */}
          <input name="token" type="password" aria-label="Token" autocomplete="off" placeholder="Token" pattern=" *[!-~]+ *" required />
          <Button type="submit">Use token</Button>
        </form>
      </details>
    </MessageCard>
  );
}

/** Links for registration and password reset, if the cluster offers them. */
function AccountLinks(): Child {
  const registration = useLoad(getRegistration, []).value;
  const link = (label: string, step: Step | undefined): Child => step && <Button class="link-button" onClick={() => openAccountCard(step)}>{label}</Button>;
  return registration && (
    <div class="login-links">
      {registration.password_reset ? link("Forgotten your password?", forgottenStep()) : <span>Forgotten your password? Ask an administrator.</span>}
      {link("Create an account", createStep(registration))}
    </div>
  );
}
