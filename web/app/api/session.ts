// Keeps the browser's login valid, and empties the tab when the login ends or changes.

import { endLogin, refreshLogin, useCoordinator } from "./account_requests.ts";
import type { Api } from "./api.ts";
import { checkLinkToken, clearLinkToken, clearLogin, linkToken, loadLogin, LOGGED_OUT_KEY, saveLogin, token } from "./credential_storage.ts";
import { Problem } from "./problem.ts";
import { CLAIM_MS, claimRefresh } from "./token_refresh_lock.ts";

/** An access token is refreshed this long before it expires. */
const MARGIN_MS = 120_000;
const CHECK_EVERY_MS = 5_000;
const OTHER_TAB_EVERY_MS = 100;
const MESSAGE_KEY = "microtome.login-message";

/** Begins the keys under which a tab remembers where its user was. They are not for the next user. */
export const PLACE_KEYS = "microtome.place.";
const LOGGED_OUT = "You have been logged out. Log in to go on where you were.";
const LINK_ENDED = "This link has expired or is not valid. Ask for a new one, or log in.";
const TOKEN_ENDED = "The access token has expired or is not valid. Log in, or use another token.";

let renewal: Promise<void> | undefined;
let restarting = false;

/** An expired token is refreshed before this resolves. */
export async function keepLoggedIn(api: Api): Promise<void> {
  useCoordinator(() => api.server);
  api.onRejectedToken = replaceToken;
  followOtherTabs();
  const renewWithin = async (marginMs: number): Promise<void> => {
    if ((loadLogin()?.endsAtMs ?? Infinity) - marginMs <= Date.now()) await renew();
  };
  setInterval(() => void renewWithin(MARGIN_MS), CHECK_EVERY_MS);
  await renewWithin(0);
}

/** Ends the login in all tabs and on the cluster. */
export function logOut(): void {
  localStorage.setItem(LOGGED_OUT_KEY, "1");
  endLogin();
  clearLinkToken();
  restart(LOGGED_OUT);
}

/** Switches this tab from a link's token to the browser's login, or to the login form. */
export function leaveLink(): void {
  clearLinkToken();
  restart();
}

/** Why the login form is shown, if this is not a first visit. Returned only once. */
export function takeLoginMessage(): string | undefined {
  const message = sessionStorage.getItem(MESSAGE_KEY);
  sessionStorage.removeItem(MESSAGE_KEY);
  return message ?? undefined;
}

export function isRestarting(): boolean {
  return restarting;
}

function followOtherTabs(): void {
  const identity = (): string | undefined => {
    checkLinkToken();
    return linkToken() ?? loadLogin()?.id;
  };
  const initial = identity();
  const check = (): void => {
    if (identity() !== initial) restart(LOGGED_OUT);
  };
  window.addEventListener("storage", check);
  // A page that the Back button restores has missed the storage events.
  window.addEventListener("pageshow", (event) => event.persisted && check());
}

/** Handles a token that the server has rejected. Returns whether there is a new one to try. */
async function replaceToken(rejected: string): Promise<boolean> {
  if (rejected === linkToken()) {
    clearLinkToken();
    restart(LINK_ENDED);
  } else if (rejected === token()) {
    // The token may only have expired while the computer slept. The refresh shows whether the login has ended.
    await renew();
  }
  return !restarting && token() !== rejected;
}

function renew(): Promise<void> {
  renewal ??= refreshOrWait().finally(() => (renewal = undefined));
  return renewal;
}

async function refreshOrWait(): Promise<void> {
  const login = loadLogin();
  if (login === undefined) return;
  if (login.refresh === undefined) return end(TOKEN_ENDED);
  const isCurrent = (): boolean => loadLogin()?.refresh === login.refresh;
  if (!(await claimRefresh(`${login.id} ${login.endsAtMs}`))) {
    const untilMs = Date.now() + CLAIM_MS;
    while (isCurrent() && Date.now() < untilMs) await new Promise((resolve) => setTimeout(resolve, OTHER_TAB_EVERY_MS));
    return;
  }
  if (!isCurrent()) return;
  try {
    const next = await refreshLogin(login.id, login.refresh);
    // The user may have logged out in the meantime.
    if (isCurrent()) saveLogin(next);
  } catch (thrown) {
    // Other failures are retried by the next check.
    if (thrown instanceof Problem && [401, 403].includes(thrown.status) && isCurrent()) end(LOGGED_OUT);
  }
}

function end(message: string): void {
  clearLogin();
  restart(message);
}

/** Loads the same address again, which drops every name and picture from memory too. */
function restart(message?: string): void {
  if (restarting) return;
  restarting = true;
  for (const key of Object.keys(sessionStorage)) if (key.startsWith(PLACE_KEYS)) sessionStorage.removeItem(key);
  checkLinkToken();
  if (message !== undefined && token() === undefined) sessionStorage.setItem(MESSAGE_KEY, message);
  // Loading can take long. The layout is kept, because a resized viewer would change the position in the address.
  document.title = "Microtome";
  document.body.style.opacity = "0";
  document.body.inert = true;
  for (const dialog of document.querySelectorAll("dialog")) dialog.remove();
  if (document.fullscreenElement) void document.exitFullscreen();
  location.reload();
}
