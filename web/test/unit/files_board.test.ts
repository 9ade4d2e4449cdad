import assert from "node:assert/strict";
import { test } from "node:test";
import { parseFolderPath } from "../../app/files/folder_path.ts";

test("a folder path is split into a space and a decoded prefix", () => {
  assert.deepEqual(parseFolderPath("lab/a%20b/100%25/"), { space: "lab", prefix: "a b/100%/" });
  assert.equal(parseFolderPath(""), undefined);
});

test("a path segment with a malformed escape is taken literally", () => {
  assert.deepEqual(parseFolderPath("lab/100%/a%20b/"), { space: "lab", prefix: "100%/a b/" });
  assert.deepEqual(parseFolderPath("%zz/%E0%A4/"), { space: "%zz", prefix: "%E0%A4/" });
});
