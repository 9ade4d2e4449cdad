import assert from "node:assert/strict";
import { test } from "node:test";
import { parseBlocks } from "../../app/runs/pipelines/markdown.tsx";

test("Markdown is split into blocks", () => {
  const text =
    "# Title\n\nOne line\nand its end.\n- first\n  goes on\n- second\n\n| a | b |\n|---|---|\n| 1 | 2 |\n```\n# code\n```\nlast";
  assert.deepEqual(
    parseBlocks(text).map(({ kind, lines }) => [kind, lines]),
    [
      ["heading", ["Title"]],
      ["paragraph", ["One line and its end."]],
      ["list", ["first goes on", "second"]],
      ["table", [" a | b ", " 1 | 2 "]],
      ["code", ["# code"]],
      ["paragraph", ["last"]],
    ],
  );
});
