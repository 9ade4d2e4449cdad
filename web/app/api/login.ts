// Password login. The session's access token is the page's token, and is refreshed while the page is open.

import type * as Schema from "./generated.ts";
import { problemFrom } from "./problem.ts";
import { LOGIN_KEY as KEY, authorization, clearToken, saveToken } from "./token.ts";

const RESPONSE_TIMEOUT_MS = 8_000;
/** An access token is refreshed this long before it expires. */
const MARGIN_MS = 120_000;
/** Delay before retrying a failed refresh. */
const RETRY_DELAY_MS = 5_000;

/** Session data, stored per tab. */
interface StoredSession {
  name: string;
  refresh: string;
  endsAtMs: number;
}

/** Broadcast after a refresh, because duplicated tabs share a session. */
interface RefreshMessage {
  old: string;
  answer: Schema.LoggedIn;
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
  saveSession(await request("/v1/login", { name, password } satisfies Schema.Login));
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
  return loadSession()?.name;
}

/** Ends the session locally and on the cluster. */
export async function logOut(authorization: Record<string, string>): Promise<void> {
  clearSession();
  // If the request fails, the session eventually expires.
  await fetch("/v1/logout", { method: "POST", headers: authorization }).catch(() => undefined);
}

/** Refreshes the session while the page is open. An expired token is refreshed before this resolves. */
export async function keepLoggedIn(): Promise<void> {
  const channel = new BroadcastChannel(KEY);
  channel.onmessage = ({ data }: MessageEvent<RefreshMessage>) => {
    if (loadSession()?.refresh === data.old) saveSession(data.answer);
  };
  const tick = async (): Promise<void> => {
    const wait = await refreshIfDue(channel);
    setTimeout(() => void tick(), wait);
  };
  await tick();
}

/** Returns the delay until the next check, in milliseconds. */
async function refreshIfDue(channel: BroadcastChannel): Promise<number> {
  const login = loadSession();
  const left = (login?.endsAtMs ?? Infinity) - MARGIN_MS - Date.now();
  // Check often, because timers fire late after the machine has been suspended.
  if (login === undefined || left > 0) return Math.min(Math.max(left, 1_000), 30_000);
  try {
    const body: Schema.Refresh = { refresh_token: login.refresh };
    const response = await request<Schema.LoggedIn>("/v1/login/refresh", body);
    // Another tab may have been faster.
    if (loadSession()?.refresh === login.refresh) saveSession(response);
    channel.postMessage({ old: login.refresh, answer: response } satisfies RefreshMessage);
    return 1_000;
  } catch (thrown) {
    const status = thrown instanceof Error && "status" in thrown ? thrown.status : 0;
    if (status !== 401 && status !== 403) return RETRY_DELAY_MS;
    if (loadSession()?.refresh === login.refresh) clearSession();
    return RETRY_DELAY_MS;
  }
}

/** Sends a POST if there is a body, and a GET otherwise. */
async function request<T>(path: string, body?: unknown, headers: Record<string, string> = {}): Promise<T> {
  const response = await fetch(path, {
    ...(body !== undefined && { method: "POST", body: JSON.stringify(body) }),
    headers: { "Content-Type": "application/json", Accept: "application/json", ...headers },
    signal: AbortSignal.timeout(RESPONSE_TIMEOUT_MS),
  });
  if (!response.ok) throw await problemFrom(response);
  const text = await response.text();
  return (text === "" ? undefined : JSON.parse(text)) as T;
}

function saveSession(response: Schema.LoggedIn): void {
  const login: StoredSession = {
    name: response.user.name,
    refresh: response.refresh_token,
    endsAtMs: Date.now() + response.expires_in_s * 1000,
  };
  sessionStorage.setItem(KEY, JSON.stringify(login));
  saveToken(response.access_token);
}

function loadSession(): StoredSession | undefined {
  const text = sessionStorage.getItem(KEY);
  return text === null ? undefined : (JSON.parse(text) as StoredSession);
}

function clearSession(): void {
  sessionStorage.removeItem(KEY);
  clearToken();
}
