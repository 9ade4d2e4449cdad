import assert from "node:assert/strict";
import { test } from "node:test";
import { Problem } from "../../app/api/problem.ts";
import { explainProblem } from "../../app/viewer/problem_text.ts";

test("cut files, other files and unsupported slides are told apart", () => {
  const title = (code: string, detail: string) => explainProblem(new Problem(422, code, "", detail, ""))?.title;
  assert.equal(title("damaged_slide", "the TIFF directory at byte 1275950 lies outside the file"), "The file is cut short");
  assert.equal(title("not_a_slide", "not a slide: it has no TIFF header"), "This is not a slide file");
  assert.equal(title("unsupported_slide", "compression 52479"), undefined, "the server's text names the compression");
});
