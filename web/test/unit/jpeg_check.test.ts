import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { isDamagedJpeg } from "../../app/pixels/jpeg_check.ts";

const picture = () => readFileSync("../docs/pictures/viewer.jpg");

test("a whole JPEG passes, also with padding or without its end marker", () => {
  for (const bytes of [picture(), picture().subarray(0, -2), Buffer.concat([picture(), Buffer.alloc(99)])])
    assert.equal(isDamagedJpeg(bytes), false);
});

test("a cut, a lost sector and a stray marker are found", () => {
  for (const bytes of [
    picture().subarray(0, -50),
    picture().fill(0xff, 9_000, 9_512),
    picture().fill(0, 8_192, 12_288),
    picture().fill("ffd3", 9_000, 9_002, "hex"),
  ])
    assert.equal(isDamagedJpeg(bytes), true);
});
