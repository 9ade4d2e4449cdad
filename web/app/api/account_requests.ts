// Requests for logging in, registering and resetting a password.

import { BASE_PATH } from "../base_path.ts";
import type * as Schema from "./generated.ts";
import { randomKey } from "./api.ts";
import { authorization, clearLinkToken, clearLogin, loadLogin, LOGGED_OUT_KEY, type Login, saveLogin } from "./credential_storage.ts";
import { problemFrom } from "./problem.ts";

const RESPONSE_TIMEOUT_MS = 8_000;

let coordinator = (): string => BASE_PATH;

/** Sends requests to the coordinator that currently responds. They do not fail over, because they are not repeatable. */
export function useCoordinator(current: () => string): void {
  coordinator = current;
}

const LINK_KINDS = ["register", "invitation", "reset"] as const;

/** A link from an account e-mail: `/#register=TOKEN`. */
export interface Link {
  kind: (typeof LINK_KINDS)[number];
  token: string;
}

export type Registration = Schema.Registration;
export type NewAccount = Schema.Register;

export function parseLink(hash: string): Link | undefined {
  const values = new URLSearchParams(hash.replace(/^#/, ""));
  for (const kind of LINK_KINDS) {
    const token = values.get(kind)?.trim();
    if (token) return { kind, token };
  }
  return undefined;
}

/** Parses a link and removes its token from the URL, to keep it out of the history and of copied URLs. */
export function takeLinkFromUrl(): Link | undefined {
  const link = parseLink(location.hash);
  if (link) history.replaceState(history.state, "", location.pathname + location.search);
  return link;
}

/** Throws a `Problem` if the server rejects the login. */
export async function logIn(name: string, password: string): Promise<void> {
  keepLogin(await request("/v1/login", { name, password } satisfies Schema.Login));
}

export function getLoginOptions(): Promise<Schema.LoginOptions> {
  return request("/v1/login/options");
}

export function keepLogin(response: Schema.LoggedIn): void {
  localStorage.removeItem(LOGGED_OUT_KEY);
  clearLinkToken();
  saveLogin(loginOf(randomKey(), response));
}

export function logInWithToken(access: string): void {
  clearLinkToken();
  saveLogin({ id: randomKey(), access });
}

export async function refreshLogin(id: string, refresh: string): Promise<Login> {
  return loginOf(id, await request("/v1/login/refresh", { refresh_token: refresh } satisfies Schema.Refresh));
}

export function getRegistration(): Promise<Registration> {
  return request("/v1/register");
}

/**
 * Returns the new account's e-mail address. Without a token, the server does not reveal whether it created an account.
 */
export async function register(account: NewAccount): Promise<string | undefined> {
  return (await request<Schema.User | undefined>("/v1/register", account))?.email;
}

export function registerByMail(email: string): Promise<void> {
  return request("/v1/register/mail", { email } satisfies Schema.RegisterByMail);
}

/** Requests a password reset link for the user with this name or e-mail address. */
export function forgotPassword(user: string): Promise<void> {
  return request("/v1/login/forgotten", { user } satisfies Schema.ForgottenPassword);
}

export function resetPassword(token: string, password: string): Promise<void> {
  return request("/v1/login/reset", { token, password } satisfies Schema.ResetPassword);
}

/** Joins the team that the invitation names, and returns the team's name. */
export async function acceptInvitation(token: string): Promise<string> {
  const body: Schema.AcceptInvitation = { token };
  return (await request<Schema.Team>("/v1/invitations/accept", body, authorization())).name;
}

/** Names of the teams of the user who is logged in. */
export async function ownTeams(): Promise<string[]> {
  const { teams } = await request<Schema.Me>("/v1/me", undefined, authorization());
  return (teams ?? []).map((team) => team.name);
}

/** Returns the user's name, or undefined if the token is not from a password login. */
export function loggedInAs(): string | undefined {
  return loadLogin()?.name;
}

/** Ends the login in this browser and on the cluster. An entered token is only forgotten: programs may use it too. */
export function endLogin(): void {
  const login = loadLogin();
  clearLogin();
  if (login?.refresh === undefined) return;
  const headers = { Authorization: `Bearer ${login.access}` };
  // The request outlives the page. If it fails, the session eventually expires.
  fetch(`${coordinator()}/v1/logout`, { method: "POST", headers, keepalive: true }).catch(() => undefined);
}

/** Sends a POST if there is a body, and a GET otherwise. */
export async function request<T>(path: string, body?: unknown, headers: Record<string, string> = {}): Promise<T> {
  const response = await fetch(coordinator() + path, {
    ...(body !== undefined && { method: "POST", body: JSON.stringify(body) }),
    headers: { "Content-Type": "application/json", Accept: "application/json", ...headers },
    signal: AbortSignal.timeout(RESPONSE_TIMEOUT_MS),
  });
  if (!response.ok) throw await problemFrom(response);
  const text = await response.text();
  return (text === "" ? undefined : JSON.parse(text)) as T;
}

function loginOf(id: string, response: Schema.LoggedIn): Login {
  return {
    id,
    name: response.user.name,
    access: response.access_token,
    refresh: response.refresh_token,
    endsAtMs: Date.now() + response.expires_in_s * 1000,
  };
}
