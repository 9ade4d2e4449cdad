// The current user. This only decides what is shown: the server checks every request.

import type { Api } from "../api/api.ts";
import type { Me } from "../api/generated.ts";
import type { State, Store } from "./store.ts";

let administrator = false;

/** False until the server has responded. Elements can use the class `admin-only` instead. */
export function isAdministrator(): boolean {
  return administrator;
}

export async function refreshIdentity(api: Api, store: Store<State>): Promise<Me> {
  const me = await api.get<Me>("/v1/me");
  administrator = me.administrator === true;
  document.documentElement.toggleAttribute("data-administrator", administrator);
  store.patch({ me });
  return me;
}
