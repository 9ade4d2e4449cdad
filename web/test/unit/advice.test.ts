import assert from "node:assert/strict";
import { test } from "node:test";
import { repairText } from "../../app/administration/repair_status.ts";
import { adviceParts, commandName } from "../../app/ui/advice_parts.ts";

test("advice is split at commands and at the manual's pages, and loses the ids behind names", () => {
  const advice = "b (n-2) has a replica. Run 'microtome nodes rm n-2', or see events/secret.md in the manual.";
  assert.deepEqual(adviceParts(advice), [
    { kind: "text", text: "b has a copy. Run " },
    { kind: "command", words: ["nodes", "rm", "n-2"] },
    { kind: "text", text: ", or see " },
    { kind: "manual", page: "events/secret.md" },
    { kind: "text", text: "." },
  ]);
  assert.deepEqual(adviceParts("See 'Encrypting disks' in the manual's tls.md.")[3], {
    kind: "manual",
    page: "tls.md",
  });
});

test("the advice to add a node is found in a sentence", () => {
  assert.deepEqual(adviceParts("Delete files, or add a node."), [
    { kind: "text", text: "Delete files, or " },
    { kind: "add_node", text: "add a node" },
    { kind: "text", text: "." },
  ]);
});

test("a section of the settings is found, but no other brackets", () => {
  assert.deepEqual(adviceParts("Set it under [cluster] on [a]."), [
    { kind: "text", text: "Set it under " },
    { kind: "settings", text: "[cluster]" },
    { kind: "text", text: " on [a]." },
  ]);
});

test("a quoted name stays text", () => {
  const name = "'add a node (n-1) a.md in the manual'";
  assert.deepEqual(adviceParts(name), [{ kind: "text", text: name }]);
});

test("a command is named without its arguments", () => {
  const commands = ["cluster take-over", "rm m-abc", "spaces scan SPACE", "help cluster restore", "status --json"];
  const names = commands.map((command) => commandName(command.split(" ")));
  assert.deepEqual(names, ["cluster take-over", "rm", "spaces scan", "cluster restore", "status"]);
});

test("a repair is told by the danger, and then by its progress", () => {
  const stuck = {
    materials: 17,
    single_copy: 17,
    copies: 0,
    bytes_left: 3e9,
    bytes_per_s: 0,
    waiting: 0,
    unreadable: 0,
    to_drain: 0,
  };
  const delayed = { ...stuck, single_copy: 0, waiting: 17, repair_starts_at: new Date(540_000).toISOString() };
  const running = { ...stuck, single_copy: 1, copies: 2, seconds_left: 30 };
  assert.equal(repairText(stuck, 0), "17 files have one copy. Waiting to repair");
  assert.equal(repairText({ ...running, unreadable: 8 }, 0), "8 files cannot be read");
  assert.equal(repairText(delayed, 0), "17 files lack a copy. Repair starts in 9 min");
  assert.equal(repairText(running, 0), "17 files lack a copy, and 1 has only one. Repairing: 3 GB to copy, 30 s");
});
