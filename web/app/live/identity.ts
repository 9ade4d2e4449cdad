// The current user. This only decides what is shown: the server checks every request.

import { signal } from "@preact/signals";
import type { Api } from "../api/api.ts";
import type { Me } from "../api/generated.ts";
import type { State, Store } from "./store.ts";

const administrator = signal(false);

/** False until the server has responded. */
export function isAdministrator(): boolean {
  return administrator.value;
}

export async function refreshIdentity(api: Api, store: Store<State>): Promise<Me> {
  const me = await api.get<Me>("/v1/me");
  administrator.value = me.administrator === true;
  store.patch({ me });
  return me;
}
