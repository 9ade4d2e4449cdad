// The current user. This only decides what is shown: the server checks every request.

import { hexToBytes } from "@noble/ciphers/utils.js";
import { signal } from "@preact/signals";
import type { Api } from "../api/api.ts";
import type { BrowserKey, Me } from "../api/generated.ts";
import { isRestarting } from "../api/session.ts";
import { sealingKey } from "../api/sealed_storage.ts";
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
  // The next refresh tries again.
  if (!sealingKey.peek()) loadSealingKey(api).catch(() => {});
  return me;
}

async function loadSealingKey(api: Api): Promise<void> {
  const { key } = await api.post<BrowserKey>("/v1/me/browser-key");
  if (!isRestarting()) sealingKey.value ??= hexToBytes(key);
}
