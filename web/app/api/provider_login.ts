// The browser's way to the identity provider and back. Only the tab that began a login can finish it.

import { ownServer, pagePath } from "../base_path.ts";
import { capitalise } from "../format.ts";
import { keepLogin, request } from "./account_requests.ts";
import { LOGGED_OUT_KEY } from "./credential_storage.ts";
import type { BrowserLogin, LoggedIn, LoginOptions } from "./generated.ts";
import { asProblem } from "./problem.ts";

const KEY = "microtome.provider-login";

export async function goToProvider({ page_url: page = ownServer() }: LoginOptions): Promise<void> {
  const { origin, host } = new URL(page);
  const path = pagePath() + location.search + location.hash;
  // The provider returns to one address, whose storage must have the verifier. From http, the server redirects here.
  if (origin !== location.origin && `https://${host}` !== location.origin) return location.assign(page.replace(/\/$/, "") + path);
  const { url, state, verifier } = await request<BrowserLogin>("/v1/login/provider/browser", {});
  sessionStorage.setItem(KEY, JSON.stringify({ state, verifier, path }));
  const target = new URL(url);
  // Otherwise the provider would let the next person at this computer in as the one who has logged out.
  if (localStorage.getItem(LOGGED_OUT_KEY)) target.searchParams.set("prompt", `login ${target.searchParams.get("prompt") ?? ""}`.trim());
  location.assign(target);
}

/** Finishes a login if the provider has just returned. Resolves to why that failed. */
export async function returnFromProvider(): Promise<string | undefined> {
  if (pagePath() !== "/login") return undefined;
  const { state, verifier, path = "/" } = JSON.parse(sessionStorage.getItem(KEY) ?? "{}") as Record<string, string>;
  const given = new URLSearchParams(location.search);
  sessionStorage.removeItem(KEY);
  history.replaceState(null, "", ownServer() + path);
  if (given.size === 0) return undefined;
  if (given.get("state") !== state) return "This login was not begun in this tab. Log in again.";
  if (!given.has("code")) return `The identity provider has not logged you in: ${given.get("error_description") ?? given.get("error")}`;
  return request<LoggedIn>("/v1/login/provider", { code: given.get("code"), verifier }).then((response) => (keepLogin(response), undefined), (thrown: unknown) => `${capitalise(asProblem(thrown, location.origin).detail)}.`);
}
