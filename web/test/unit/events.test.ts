import assert from "node:assert/strict";
import { test } from "node:test";
import { EventParser } from "../../app/api/event_parser.ts";
import { Shelf } from "../../app/live/shelf.ts";

test("events are parsed at any chunk size", () => {
  const text = ': alive\n\nevent: run\r\ndata: {"a":1}\r\n\r\ndata: first\ndata:second\nid: 7\n\nevent: nothing\n\n';
  const wanted = [
    { kind: "run", data: '{"a":1}' },
    { kind: "message", data: "first\nsecond" },
  ];
  for (let len = 1; len <= text.length; len += 1) {
    const parser = new EventParser();
    const events = [];
    for (let at = 0; at < text.length; at += len) events.push(...parser.feed(text.slice(at, at + len)));
    assert.deepEqual(events, wanted, `in pieces of ${len}`);
  }
});

interface Thing {
  id: string;
  created_at: string;
  state?: string;
}

const thing = (id: number, state = "old"): Thing => ({ id: `r-${id}`, created_at: `2026-01-0${id}`, state });

test("events during a fetch take precedence over its response", async () => {
  let shown: Thing[] = [];
  const shelf = new Shelf<Thing>((things) => (shown = things));
  shelf.put(thing(9));
  assert.deepEqual(shown, [], "nothing is published before the first fetch");
  await shelf.take(async () => {
    shelf.put(thing(2, "new"));
    shelf.drop("r-1");
    return { items: [thing(3), thing(2), thing(1)], whole: true };
  });
  assert.deepEqual(
    shown.map(({ id, state }) => [id, state]),
    [
      ["r-3", "old"],
      ["r-2", "new"],
    ],
  );
});

test("a partial list keeps older items and removes deleted ones", async () => {
  let shown: Thing[] = [];
  const shelf = new Shelf<Thing>((things) => (shown = things));
  await shelf.take(async () => ({ items: [thing(4), thing(3), thing(2), thing(1)], whole: true }));
  await shelf.take(async () => ({ items: [thing(5), thing(3)], whole: false }));
  assert.deepEqual(
    shown.map(({ id }) => id),
    ["r-5", "r-3", "r-2", "r-1"],
  );
});

test("an unchanged list is ignored unless an event arrived in between", async () => {
  let times = 0;
  const shelf = new Shelf<Thing>(() => (times += 1));
  const items = [thing(1)];
  const ask = async (): Promise<{ items: Thing[]; whole: boolean }> => ({ items, whole: true });
  await shelf.take(ask);
  await shelf.take(ask);
  assert.equal(times, 1);
  shelf.put(thing(1, "new"));
  await shelf.take(ask);
  assert.equal(times, 3);
  assert.equal(shelf.get("r-1")?.state, "old");
});
