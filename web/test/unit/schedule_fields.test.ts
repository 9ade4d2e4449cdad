import assert from "node:assert/strict";
import { test } from "node:test";
import { setVisible } from "../../app/dom.ts";
import { ScheduleFields } from "../../app/forms/schedule_fields.ts";

/** Enough of an element to construct the fields without a browser. */
class FakeElement extends EventTarget {
  hidden = false;
  append(): void {}
  setAttribute(): void {}
}
Object.assign(globalThis, { document: { createElement: () => new FakeElement() }, HTMLInputElement: FakeElement });

test("the schedule fields take their errors only while they are visible", () => {
  const fields = new ScheduleFields();
  const taken = (): boolean[] => ["name is too long", "cron is invalid", "no inputs"].map((error) => fields.showError(error));
  assert.deepEqual(taken(), [true, true, false]);
  setVisible(fields.element, false);
  assert.deepEqual(taken(), [false, false, false]);
});
