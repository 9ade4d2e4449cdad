// Steps of the account dialog: registration, password reset and invitations.

import {
  type Link,
  type Registration,
  acceptInvitation,
  forgotPassword,
  getRegistration,
  logIn,
  loggedInAs,
  ownTeams,
  register,
  registerByMail,
  resetPassword,
} from "../api/account_requests.ts";
import { Problem, problemText } from "../api/problem.ts";
import { token as pageToken } from "../api/credential_storage.ts";

export type FieldName = "user" | "name" | "email" | "password" | "newPassword";
export type FieldValues = Partial<Record<FieldName, string>>;

export interface Step {
  title: string;
  text: string;
  fields?: FieldName[];
  /** Initial values. */
  values?: FieldValues;
  /** The button's label. */
  action: string;
  /** Sends the form. Without it the button closes the card. */
  run?: (values: FieldValues) => Promise<Step>;
  /** An alternative step. */
  other?: { label: string; open: () => Step };
  /** The page has to load again, because the user has logged in. */
  loggedIn?: boolean;
}

interface Invitation {
  token: string;
  canRegister: boolean;
}

export async function stepOfLink({ kind, token }: Link): Promise<Step> {
  if (kind === "register") return registerStep(token);
  if (kind === "reset") return resetStep(token);
  const { mode } = await getRegistration();
  const invitation = { token, canRegister: mode !== "closed" };
  if (pageToken() !== undefined) return joinStep(invitation);
  // Most people who are invited are new: teams add users without an invitation.
  return invitation.canRegister ? joinByRegisteringStep(invitation) : joinByLoginStep(invitation);
}

/** Returns the first step of registering without an invitation, or undefined if that is not allowed. */
export function createStep({ mode, domains = [] }: Registration): Step | undefined {
  if (mode === "open") return registerStep();
  if (mode !== "domain") return undefined;
  const ends = domains.map((domain) => `@${domain}`).join(" or ");
  return {
    title: "Create an account",
    text: `You will receive a link by e-mail. Your address must end in ${ends}.`,
    fields: ["email"],
    action: "Send the link",
    run: async ({ email = "" }) => {
      await registerByMail(email);
      return {
        title: "Check your e-mail",
        text: `A link is on its way to ${email}. Open it within a day to create your account.`,
        action: "Close",
      };
    },
  };
}

export function forgottenStep(): Step {
  return {
    title: "Forgotten your password?",
    text: "You will receive a link by e-mail to set a new one.",
    fields: ["user"],
    action: "Send the link",
    run: async ({ user = "" }) => {
      await forgotPassword(user);
      return {
        title: "Check your e-mail",
        text:
          "If there is an account with this name or address, a link is on its way to its e-mail address. " +
          "Open it within an hour.",
        action: "Close",
      };
    },
  };
}

/** Open registration needs no token. */
function registerStep(token?: string): Step {
  return {
    title: "Create your account",
    text: "Choose a name and a password.",
    fields: token === undefined ? ["name", "email", "newPassword"] : ["name", "newPassword"],
    action: "Create the account",
    run: async ({ name = "", email, newPassword: password = "" }) => {
      const address = await register({ name, password, ...(email && { email }), ...(token !== undefined && { token }) });
      try {
        await logIn(name, password);
      } catch (thrown) {
        if (token !== undefined) {
          return loginStep("Your account is ready", "Log in with it.", { name, password });
        }
        if (!(thrown instanceof Problem) || thrown.code !== "wrong_login") throw thrown;
        // The server does not reveal to anonymous callers which names are taken.
        throw new Problem(409, "conflict", "The account was not created", `the name ${name} may be taken`, "Choose another one.");
      }
      const known = address === undefined ? "" : ` Your e-mail address is ${address}.`;
      return welcomeStep("Your account is ready", `You are logged in as ${name}.${known}`);
    },
  };
}

function resetStep(token: string): Step {
  return {
    title: "Set a new password",
    text: "This logs you out on all devices.",
    fields: ["newPassword"],
    action: "Set the password",
    run: async ({ newPassword: password = "" }) => {
      await resetPassword(token, password);
      return loginStep("Your new password is set", "Enter your name to log in with it.", { password });
    },
    other: { label: "Send me another link", open: forgottenStep },
  };
}

function loginStep(title: string, text: string, values: FieldValues): Step {
  return {
    title,
    text,
    fields: ["name", "password"],
    values,
    action: "Log in",
    run: async ({ name = "", password = "" }) => {
      await logIn(name, password);
      return welcomeStep("You are logged in", `You are logged in as ${name}.`);
    },
  };
}

function welcomeStep(title: string, text: string): Step {
  return { title, text, action: "Open the slides", loggedIn: true };
}

/** Accepts an invitation as the current user. */
function joinStep(invitation: Invitation): Step {
  const name = loggedInAs();
  return {
    title: "You are invited to a team",
    text: name === undefined ? "You are logged in." : `You are logged in as ${name}.`,
    action: "Join the team",
    run: async () => joined(await acceptInvitation(invitation.token)),
    other: { label: "Use another account", open: () => joinByLoginStep(invitation) },
  };
}

function joinByRegisteringStep(invitation: Invitation): Step {
  const step = registerStep(invitation.token);
  return {
    ...step,
    title: "You are invited",
    text: "Create an account to accept the invitation.",
    run: async (values) => {
      const next = (await step.run?.(values)) ?? step;
      if (!next.loggedIn) return next;
      const [team] = await ownTeams().catch(() => []);
      return team === undefined ? next : { ...next, text: `${next.text} You are in the team ${team}.` };
    },
    other: { label: "I have an account", open: () => joinByLoginStep(invitation) },
  };
}

function joinByLoginStep(invitation: Invitation): Step {
  return {
    title: "You are invited to a team",
    text: "Log in to join it.",
    fields: ["name", "password"],
    action: "Log in and join",
    run: async ({ name = "", password = "" }) => {
      await logIn(name, password);
      try {
        return joined(await acceptInvitation(invitation.token));
      } catch (thrown) {
        return welcomeStep("You are logged in, but have not joined", problemText(thrown));
      }
    },
    ...(invitation.canRegister && {
      other: { label: "Create an account", open: () => joinByRegisteringStep(invitation) },
    }),
  };
}

function joined(team: string): Step {
  return welcomeStep("You have joined the team", `You are in the team ${team} now and can see its shared files.`);
}
