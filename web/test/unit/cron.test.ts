import assert from "node:assert/strict";
import { test } from "node:test";
import { cronPresets, describeCron } from "../../app/runs/schedules/cron.ts";

test("presets mean the same local time in every zone", () => {
  assert.equal(cronPresets(330)[1], "0 21 * * 0,1,2,3,4");
  for (let offset = -720; offset <= 840; offset += 15) {
    const [night, weekday, , , monday, monthly] = cronPresets(offset).map((cron) => describeCron(cron, offset));
    assert.deepEqual([night, weekday, monday], ["Every night at 2:30", "Every weekday at 2:30", "Mondays at 6:00"]);
    assert.match(monthly ?? "", /^On the first of each month/);
  }
});

test("an expression is described with its local day", () => {
  assert.equal(describeCron("30 2 * * 1-2,7", -300), "Sundays, Mondays, Saturdays at 21:30");
  assert.equal(describeCron("0 6 1 * *", -480), "On the last of each month at 22:00");
  assert.equal(describeCron("0 6 1 * 1", 0), undefined);
  assert.equal(describeCron("0 */2 * * *", 0), undefined);
});
