// Where the page's credentials are kept. A login belongs to the browser. A token passed as `?token=…` belongs to one
// tab, and is removed from the address bar so that copied links do not leak it.

import { BASE_PATH, pagePath } from "../base_path.ts";

// Clusters below different paths of one host share the storage, and must not get each other's tokens.
const LOGIN_KEY = `microtome.login${BASE_PATH}`;
/** Set from logging out until the next login. */
export const LOGGED_OUT_KEY = "microtome.logged-out";
const LINK_TOKEN_KEY = `microtome.token${BASE_PATH}`;
/** Id of the login that the link's token must not outlive. */
const LINK_LOGIN_KEY = "microtome.token-login";
const LINK_PATH_KEY = "microtome.token-path";

/** Stored as one value, so that no tab reads half of an update. */
export interface Login {
  /** Stays the same when the tokens are refreshed. */
  id: string;
  access: string;
  /** The other fields are absent if the user entered a token instead of a password. */
  name?: string;
  refresh?: string;
  endsAtMs?: number;
}

export function loadLogin(): Login | undefined {
  try {
    const login = JSON.parse(localStorage.getItem(LOGIN_KEY) ?? "{}") as Login;
    return typeof login.access === "string" ? login : undefined;
  } catch {
    return undefined; // A damaged value is replaced by the next login.
  }
}

export function saveLogin(login: Login): void {
  localStorage.setItem(LOGIN_KEY, JSON.stringify(login));
}

export function clearLogin(): void {
  localStorage.removeItem(LOGIN_KEY);
}

/** Moves a token from the URL into this tab's storage. */
export function takeTokenFromUrl(): void {
  const address = new URL(location.href);
  const given = address.searchParams.get("token");
  if (given === null) return;
  clearLinkToken();
  sessionStorage.setItem(LINK_TOKEN_KEY, given);
  sessionStorage.setItem(LINK_PATH_KEY, pagePath(address));
  address.searchParams.delete("token");
  history.replaceState(history.state, "", address);
}

export function linkToken(): string | undefined {
  return sessionStorage.getItem(LINK_TOKEN_KEY) || undefined;
}

/** The path that the link with the token led to. */
export function linkPath(): string | undefined {
  return sessionStorage.getItem(LINK_PATH_KEY) ?? undefined;
}

export function clearLinkToken(): void {
  for (const key of [LINK_TOKEN_KEY, LINK_LOGIN_KEY, LINK_PATH_KEY]) sessionStorage.removeItem(key);
}

/** Ties the link's token to the browser's login, and drops it if that login has ended, even while the tab was closed. */
export function checkLinkToken(): void {
  if (linkToken() === undefined) return;
  const tiedTo = sessionStorage.getItem(LINK_LOGIN_KEY);
  const current = loadLogin()?.id;
  if (tiedTo !== null && tiedTo !== current) clearLinkToken();
  else if (current !== undefined) sessionStorage.setItem(LINK_LOGIN_KEY, current);
}

export function token(): string | undefined {
  return linkToken() ?? loadLogin()?.access;
}

/** Adds a token to the URL's query, so that tile and image requests need no CORS preflight. */
export function withToken(url: string, given: string | undefined): string {
  if (given === undefined) return url;
  return `${url}${url.includes("?") ? "&" : "?"}token=${encodeURIComponent(given)}`;
}

export function authorization(bearer = token()): Record<string, string> {
  return bearer === undefined ? {} : { Authorization: `Bearer ${bearer}` };
}
