import assert from "node:assert/strict";
import { test } from "node:test";
import { describeCron } from "../../app/runs/schedules/cron.ts";

test("an expression with a time zone is described in that zone", () => {
  assert.equal(describeCron("CRON_TZ=Pacific/Chatham 30 2 * * 1-5", 330), "Every weekday at 2:30 in Pacific/Chatham");
});

test("an expression is described with its local day", () => {
  assert.equal(describeCron("30 2 * * 1-2,7", -300), "Sundays, Mondays, Saturdays at 21:30");
  assert.equal(describeCron("0 6 1 * *", -480), "On the last of each month at 22:00");
  assert.equal(describeCron("0 6 1 * 1", 0), undefined);
  assert.equal(describeCron("0 */2 * * *", 0), undefined);
});
