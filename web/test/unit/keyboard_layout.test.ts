import assert from "node:assert/strict";
import { test } from "node:test";
import { meaningsOf } from "../../app/frame/keyboard_layout.ts";

test("a key means its Latin letter, or else its position", () => {
  for (const entry of [
    "л KeyK k",
    "я KeyZ z",
    "ъ BracketRight ъ]",
    "- Digit6 6",
    "w KeyZ w",
    "; KeyQ q",
    "' KeyN '",
    "+ BracketRight +]",
  ]) {
    const [key = "", code = "", expected] = entry.split(" ");
    assert.equal(meaningsOf({ key, code, shiftKey: false, altKey: false }).join(""), expected);
  }
  assert.deepEqual(meaningsOf({ key: "/", code: "Digit7", shiftKey: true, altKey: false }), ["/"]);
});
