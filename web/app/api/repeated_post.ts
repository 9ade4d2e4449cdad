// Lets a person send a form again after its response was lost, without creating a second thing.

import { type Api, randomKey } from "./api.ts";

/** Returns a function that posts equal bodies under one idempotency key. */
export function repeatablePost<T>(api: Api, path: string): (body: object) => Promise<T> {
  const keys = new Map<string, string>();
  return (body) => {
    const text = JSON.stringify(body);
    const key = keys.get(text) ?? randomKey();
    keys.set(text, key);
    return api.post<T>(path, body, key);
  };
}
