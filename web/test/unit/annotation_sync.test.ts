import assert from "node:assert/strict";
import { test } from "node:test";
import type { AnnotationVersion } from "../../app/api/generated.ts";
import { Problem } from "../../app/api/problem.ts";
import type { Annotation } from "../../app/shapes/annotation.ts";
import { whenChanged } from "../../app/signals.ts";
import { AnnotationModel, type Conflict, isSameJson } from "../../app/viewer/annotations/model.ts";
import { type Edit, Outbox } from "../../app/viewer/annotations/outbox.ts";
import { AnnotationSync } from "../../app/viewer/annotations/sync.ts";
import { keepUnsent, takeUnsent } from "../../app/viewer/annotations/outbox_persistence.ts";

const geometry: Annotation["geometry"] = { type: "Point", coordinates: [1, 2] };
const point = (name: string, id = "a"): Annotation => ({ type: "Feature", id, geometry, properties: { objectType: "annotation", name } });

/** Follows the coordinator's rules, with pages of two. */
class Server {
  items: AnnotationVersion[] = [];
  version = 0;
  mayChange = true;
  refusal: Problem | undefined;
  losesResponses = false;

  store(id: string, feature: object | undefined): number {
    const item = { id, feature, version: (this.version += 1), author: "ada", created_by: "ada", at: "" };
    this.items = [...this.items.filter((other) => other.id !== id), JSON.parse(JSON.stringify(item))];
    return this.version;
  }

  async get<T>(path: string): Promise<T> {
    const later = this.items.filter(({ version }) => version > Number(new URLSearchParams(path.split("?")[1]).get("since")));
    return { items: later.slice(0, 2), version: later[1]?.version ?? this.version, more: later.length > 2, may_change: this.mayChange } as T;
  }

  async post<T>(_: string, body: unknown): Promise<T> {
    if (this.refusal) throw this.refusal;
    const versions = (body as { changes: Edit[] }).changes.map(({ id, feature, replaces }) => {
      const current = this.items.find((item) => item.id === id);
      if (isSameJson(current?.feature, feature)) return current?.version ?? 0;
      return current?.feature && current.version !== replaces ? null : this.store(id, feature);
    });
    if (this.losesResponses) throw new Error("connection reset");
    return { versions } as T;
  }
}

function connect(server = new Server()) {
  const [model, conflicts] = [new AnnotationModel(), [] as Conflict[]];
  const sync = new AnnotationSync("m-1", server, model);
  model.open("m-1");
  model.save = (change) => sync.add(change);
  whenChanged(model.conflict, (conflict) => conflict && conflicts.push(conflict));
  const namesAfterExchange = async (): Promise<unknown[]> => {
    await sync.exchange();
    return model.all().map(({ properties }) => properties.name);
  };
  return { server, model, sync, conflicts, namesAfterExchange };
}

test("an edit after a lost response is no conflict, and can be undone", async () => {
  const { server, model, sync, namesAfterExchange } = connect();
  server.losesResponses = true;
  model.edit({ put: [point("first")] });
  await sync.exchange();
  model.edit({ put: [point("second")] });
  server.losesResponses = false;
  assert.deepEqual(await namesAfterExchange(), ["second"]);
  model.undo();
  await sync.exchange();
  assert.deepEqual(await connect(server).namesAfterExchange(), ["first"]);
});

test("conflicts keep both edits, and an edit wins over a deletion", async () => {
  const { server, model, sync, conflicts, namesAfterExchange } = connect();
  for (const id of "abc") server.store(id, point("old"));
  await sync.exchange();
  model.edit({ put: [point("mine"), point("kept", "c")], delete: ["b"] });
  for (const id of "ab") server.store(id, point("theirs"));
  server.store("c", undefined);
  const expected = ["kept", "mine (conflicting copy)", "theirs", "theirs"];
  assert.deepEqual((await namesAfterExchange()).sort(), expected);
  assert.deepEqual((await connect(server).namesAfterExchange()).sort(), expected);
  assert.deepEqual(conflicts, [{ copied: 0, notDeleted: 1 }, { copied: 1, notDeleted: 0 }]);
});

test("a refused edit stays until it is discarded", async () => {
  const { server, model, sync, namesAfterExchange } = connect();
  server.store("a", point("old"));
  await sync.exchange();
  [server.refusal, server.mayChange] = [new Problem(403, "forbidden", "", "", ""), false];
  model.edit({ put: [point("new")] });
  assert.deepEqual([await namesAfterExchange(), sync.refused, sync.unsaved], [["new"], true, 1]);
  sync.discard();
  assert.deepEqual(await namesAfterExchange(), ["old"]);
});

test("what a reader draws before the first response is not sent", async () => {
  const { server, model, sync, namesAfterExchange } = connect();
  server.mayChange = false;
  model.edit({ put: [point("mine")] });
  assert.deepEqual([await namesAfterExchange(), sync.unsaved, server.items], [["mine"], 0, []]);
});

test("groups are shown but locked, and undrawable features are counted", async () => {
  const { server, model, sync, namesAfterExchange } = connect();
  server.store("group", { geometry: { type: "GeometryCollection", geometries: [geometry, geometry] } });
  server.store("short", { geometry: { type: "LineString", coordinates: [[0, 0]] } });
  await sync.exchange();
  assert.deepEqual([model.all().map(({ id }) => sync.isLocked(id)), [...sync.unreadable]], [[true, true], ["short"]]);
  server.store("group", undefined);
  assert.deepEqual(await namesAfterExchange(), []);
});

test("everything is loaded again after a restore from a backup", async () => {
  const { server, sync, namesAfterExchange } = connect();
  for (const id of "ab") server.store(id, point(id));
  await sync.exchange();
  server.items.length = server.version = 1;
  assert.deepEqual(await namesAfterExchange(), ["a"]);
});

test("a request is limited in bytes, and an oversized edit does not hold up others", () => {
  const outbox = new Outbox();
  for (const id of "abcd") outbox.add({ id, feature: point("ä".repeat(id === "a" ? 600_000 : 200_000)) });
  assert.deepEqual(outbox.nextRequest().map(({ id }) => id), ["b", "c"]);
});

test("unsent edits return once, to their author only, and those that do not fit are counted", () => {
  const values = new Map<string, string>();
  const storage = {
    getItem: (key: string) => values.get(key) ?? null,
    removeItem: (key: string) => values.delete(key),
    setItem: (key: string, text: string) => (text.length > 60 ? assert.fail("full") : values.set(key, text)),
  };
  keepUnsent([["m-1", [..."abcd"].map((id) => ({ id }))]], storage);
  assert.deepEqual(takeUnsent(storage), { slides: [["m-1", [{ id: "c" }, { id: "d" }]]], lost: 2 });
  assert.equal(values.size, 0);
});
