// The page's access token. A token passed as `?token=…` is stored for this tab and removed from the address bar, so
// that copied links do not leak it.

const KEY = "microtome.token";
/** Storage key of the session, if the token comes from a login. */
export const LOGIN_KEY = "microtome.login";

/** Moves a token from the URL into this tab's storage. */
export function takeTokenFromUrl(): void {
  const address = new URL(location.href);
  const given = address.searchParams.get("token");
  if (given === null) return;
  // The token may belong to another user, so drop any earlier session.
  sessionStorage.removeItem(LOGIN_KEY);
  saveToken(given);
  address.searchParams.delete("token");
  history.replaceState(history.state, "", address);
}

export function saveToken(token: string): void {
  sessionStorage.setItem(KEY, token);
}

export function clearToken(): void {
  sessionStorage.removeItem(KEY);
}

export function token(): string | undefined {
  return sessionStorage.getItem(KEY) || undefined;
}

/** Adds a token to the URL's query, so that tile and image requests need no CORS preflight. */
export function withToken(url: string, given: string | undefined): string {
  if (given === undefined) return url;
  return `${url}${url.includes("?") ? "&" : "?"}token=${encodeURIComponent(given)}`;
}

export function authorization(): Record<string, string> {
  const stored = token();
  return stored === undefined ? {} : { Authorization: `Bearer ${stored}` };
}
