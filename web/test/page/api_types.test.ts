// Needs the server binary, but no browser.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { GENERATED_FILE, generate } from "../api_types/generate.ts";
import { binary } from "./launcher.ts";

test("the generated API types match the server's OpenAPI description", async () => {
  assert.ok(
    readFileSync(GENERATED_FILE, "utf8") === (await generate()),
    `web/${GENERATED_FILE} is out of date for ${binary()}. Run 'cargo xtask generate' and commit the result.`,
  );
});
