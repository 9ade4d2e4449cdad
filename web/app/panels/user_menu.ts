// The user's name and the logout button, in the bar on top.

import { leaveLink, logOut } from "../api/session.ts";
import { linkToken, loadLogin } from "../api/credential_storage.ts";
import { h, setText } from "../dom.ts";
import type { State, Store } from "../live/store.ts";

export function createUserMenu(store: Store<State>): HTMLElement | undefined {
  const login = loadLogin();
  const menu = (name: HTMLElement, label: string, onclick: () => void): HTMLElement =>
    h("div", { class: "user-menu" }, name, h("button", { type: "button", class: "button", onclick }, label));
  if (linkToken() !== undefined) {
    return menu(h("span", { class: "user-name" }, "Shared link"), login ? "Use my login" : "Log in", leaveLink);
  }
  if (login === undefined) return undefined;
  const name = h("a", { class: "user-name", href: "/manage/account" });
  store.watch(["me"], ({ me }) => {
    name.title = me?.user?.display_name ?? me?.user?.name ?? login.name ?? "Access token";
    setText(name, name.title);
  });
  return menu(name, "Log out", logOut);
}
