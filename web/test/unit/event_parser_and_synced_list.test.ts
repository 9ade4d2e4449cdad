import assert from "node:assert/strict";
import { test } from "node:test";
import { EventParser } from "../../app/api/event_parser.ts";
import { SyncedList } from "../../app/live/synced_list.ts";
import { whenChanged } from "../../app/signals.ts";

test("events are parsed at any chunk size", () => {
  const text = ': alive\n\nevent: run\r\ndata: {"a":1}\r\n\r\ndata: first\ndata:second\nid: 7\n\nevent: nothing\n\n';
  const expected = [
    { kind: "run", data: '{"a":1}' },
    { kind: "message", data: "first\nsecond" },
  ];
  for (let len = 1; len <= text.length; len += 1) {
    const parser = new EventParser();
    const events = [];
    for (let at = 0; at < text.length; at += len) events.push(...parser.feed(text.slice(at, at + len)));
    assert.deepEqual(events, expected, `in pieces of ${len}`);
    assert.equal(parser.lastId, "7");
  }
});

interface Item {
  id: string;
  created_at: string;
  state?: string;
}

const item = (id: number, state = "old"): Item => ({ id: `r-${id}`, created_at: `2026-01-0${id}`, state });

test("events during a fetch take precedence over its response", async () => {
  let published: Item[] = [];
  const list = new SyncedList<Item>();
  whenChanged(list.sorted, (current) => (published = current));
  list.put(item(9));
  assert.deepEqual(published, [], "nothing is published before the first fetch");
  await list.refresh(async () => {
    list.put(item(2, "new"));
    list.drop("r-1");
    return { items: [item(3), item(2), item(1)], whole: true };
  });
  assert.deepEqual(
    published.map(({ id, state }) => [id, state]),
    [
      ["r-3", "old"],
      ["r-2", "new"],
    ],
  );
});

test("a partial list keeps older items and removes deleted ones", async () => {
  let published: Item[] = [];
  const list = new SyncedList<Item>();
  whenChanged(list.sorted, (current) => (published = current));
  await list.refresh(async () => ({ items: [item(4), item(3), item(2), item(1)], whole: true }));
  await list.refresh(async () => ({ items: [item(5), item(3)], whole: false }));
  assert.deepEqual(
    published.map(({ id }) => id),
    ["r-5", "r-3", "r-2", "r-1"],
  );
});

test("an unchanged list is ignored unless an event arrived in between", async () => {
  let times = 0;
  const list = new SyncedList<Item>();
  whenChanged(list.sorted, () => (times += 1));
  const items = [item(1)];
  const fetchList = async (): Promise<{ items: Item[]; whole: boolean }> => ({ items, whole: true });
  await list.refresh(fetchList);
  await list.refresh(fetchList);
  assert.equal(times, 1);
  list.put(item(1, "new"));
  await list.refresh(fetchList);
  assert.equal(times, 3);
  assert.equal(list.get("r-1")?.state, "old");
});
