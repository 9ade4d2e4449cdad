import assert from "node:assert/strict";
import { beforeEach, test } from "node:test";
import { checkLinkToken, saveLogin, takeTokenFromUrl, token } from "../../app/api/credential_storage.ts";

function storage(): Pick<Storage, "getItem" | "setItem" | "removeItem"> {
  const values = new Map<string, string>();
  return { getItem: (key) => values.get(key) ?? null, setItem: (key, value) => values.set(key, value), removeItem: (key) => values.delete(key) };
}

beforeEach(() => {
  const location = { href: "http://lab.example/view/m-1?token=link" };
  Object.assign(globalThis, { localStorage: storage(), sessionStorage: storage(), location, history: { replaceState: () => {} } });
});

test("a link's token survives a login and its refresh, but not the next login", () => {
  takeTokenFromUrl();
  const tokenAfter = (id: string, access: string): string | undefined => {
    saveLogin({ id, access });
    checkLinkToken();
    return token();
  };
  assert.deepEqual([tokenAfter("ada", "a1"), tokenAfter("ada", "a2"), tokenAfter("bob", "b1")], ["link", "link", "b1"]);
});

test("a damaged stored login counts as none", () => {
  for (const text of ["{", "null", '{"access":1}']) {
    localStorage.setItem("microtome.login", text);
    assert.equal(token(), undefined);
  }
});
