import assert from "node:assert/strict";
import { test } from "node:test";
import { effect, signal } from "@preact/signals";
import { raise, whenChanged } from "../../app/signals.ts";

// A pane must have opened a slide's annotations before the address selects one.
test("listeners hear of later changes at once, in the order in which they were added", () => {
  const revision = signal(0);
  const heard: string[] = [];
  for (const name of ["a", "b", "c"]) whenChanged(revision, (value) => heard.push(`${name}${value}`));
  raise(revision);
  raise(revision);
  assert.deepEqual(heard, ["a1", "b1", "c1", "a2", "b2", "c2"]);
});

test("a listener's own changes are heard after the other listeners, and as one", () => {
  const first = signal(0);
  const second = signal(0);
  const heard: string[] = [];
  whenChanged(second, (value) => heard.push(`second ${value}`));
  whenChanged(first, () => {
    raise(second);
    raise(second);
  });
  whenChanged(first, () => heard.push("first"));
  raise(first);
  assert.deepEqual(heard, ["first", "second 2"]);
});

test("neither raising a signal nor reading it in a listener follows it", () => {
  const source = signal(0);
  const other = signal(0);
  const heard: number[] = [];
  effect(() => raise(other));
  whenChanged(source, () => heard.push(other.value));
  raise(source);
  raise(other);
  assert.deepEqual(heard, [1]);
  assert.equal(other.value, 2);
});
