import assert from "node:assert/strict";
import { test } from "node:test";
import { Api } from "../../app/api/api.ts";
import { Problem } from "../../app/api/problem.ts";
import type { Run, RunState } from "../../app/api/analysis_types.ts";
import { Tail, followLog } from "../../app/live/run_log_stream.ts";

Object.assign(globalThis, { sessionStorage: { getItem: () => null } });

const WHOLE = "step 1\nstep 2\nschön\n";

// A node failure or a long idle period ends the response before the run ends.
test("an interrupted log resumes from its offset until the run ends", async () => {
  const bytes = new TextEncoder().encode(WHOLE);
  const ends = [7, 17, bytes.length]; // The second offset splits a UTF-8 character.
  const requests: string[] = [];
  let state: RunState = "running";
  const send = async (url: unknown): Promise<Response> => {
    const { searchParams } = new URL(String(url));
    requests.push(searchParams.toString());
    const end = ends.shift() ?? bytes.length;
    if (end === bytes.length) state = "done";
    return new Response(bytes.slice(Number(searchParams.get("offset")), end));
  };
  let text = "";
  const run = (): Run => ({ id: "r-1", state }) as Run;
  await followLog(
    new Api("http://one", send as typeof fetch),
    run,
    "stdout",
    new AbortController().signal,
    (more) => (text += more),
    0,
  );
  assert.equal(text, WHOLE);
  assert.deepEqual(requests, [
    "offset=0&follow=true",
    "offset=7&follow=true",
    "offset=17&follow=true",
    `offset=${bytes.length}&follow=false`,
  ]);
});

test("a missing log fails immediately", async () => {
  const send = async (): Promise<Response> => Response.json({ code: "not_found" }, { status: 404 });
  const run = (): Run => ({ id: "r-1", state: "running" }) as Run;
  const read = followLog(
    new Api("http://one", send as typeof fetch),
    run,
    "stdout",
    new AbortController().signal,
    () => {},
    0,
  );
  await assert.rejects(read, (thrown) => thrown instanceof Problem && thrown.code === "not_found");
});

test("a long log is truncated at a line boundary", () => {
  const tail = new Tail(100);
  for (let line = 1; line <= 50; line += 1) tail.add(`line ${line}\n`);
  assert.ok(tail.truncated && tail.text.length <= 100);
  assert.match(tail.text, /^line \d+\n/);
  assert.ok(tail.text.endsWith("line 49\nline 50\n"));
});
