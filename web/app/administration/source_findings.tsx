// The files that the scans of a source have left out or doubt, with buttons for the answers.

import type { AnsweredFindings, AnswerFindings, Finding, FindingAnswer, Source } from "../api/generated.ts";
import { fetchAll, serverPages } from "../api/paging.ts";
import { plural } from "../format.ts";
import { api } from "../services.ts";
import type { Action, Actions } from "../ui/actions.tsx";
import type { Child } from "../ui/controls.tsx";
import { confirm, showMessage } from "../ui/dialog.tsx";
import { tableSection } from "../ui/sections.tsx";

const EVERY_MS = 5_000;
/** The server takes no more in one request. */
const ANSWERS_MAX = 200;
const NAMED_MAX = 5;

const KINDS: Record<Finding["kind"], string> = {
  question: "Needs an answer",
  unreadable: "Cannot be read",
  waiting: "Still arriving",
  overlooked: "Left out",
  ungrouped: "Listed file by file",
  deleted: "Deleted here",
  ignored: "Ignored",
  left_out: "Left out",
};

const ANSWERS: Record<FindingAnswer, string> = { same: "The same slide", new: "A new slide", ignore: "Ignore" };

const EFFECTS: Record<FindingAnswer, string> = {
  same: "Each gets the annotations, attributes and results of its earlier slide.",
  new: "Each is listed as a slide of its own, and the earlier slides keep their work.",
  ignore: "Their paths are left out from now on.",
};

function pathOf(space: string): string {
  return `/v1/sources/${encodeURIComponent(space)}`;
}

async function send(space: string, findings: Finding[], answer: FindingAnswer): Promise<string[]> {
  const refusals: string[] = [];
  for (let start = 0; start < findings.length; start += ANSWERS_MAX) {
    const some = findings.slice(start, start + ANSWERS_MAX);
    const request: AnswerFindings = { ids: some.map(({ id }) => id), answer };
    const { refused } = await api.post<AnsweredFindings>(`${pathOf(space)}/answers`, request);
    refusals.push(...some.filter(({ id }) => id in refused).map(({ id, path }) => `${path}: ${refused[id]}`));
  }
  return refusals;
}

async function showRefusals(refusals: string[] = []): Promise<void> {
  if (refusals.length === 0) return;
  await showMessage(`The answer does not fit ${plural(refusals.length, "file")}`, ...refusals.slice(0, NAMED_MAX));
}

async function answerAll(space: string, answer: FindingAnswer): Promise<void> {
  const findings = await fetchAll<Finding>(api, `${pathOf(space)}/findings`);
  const questions = findings.filter(({ kind }) => kind === "question");
  const title = `Answer for ${plural(questions.length, "file")}?`;
  await showRefusals(await confirm(title, EFFECTS[answer], ANSWERS[answer], () => send(space, questions, answer)));
}

function reasonOf({ reason, material, earlier }: Finding): Child {
  return (
    <>
      {reason.replace("attach the source with --follow-links", "“Change settings” can have them followed")}{" "}
      {material && <a href={`/view/${material}`}>Open it</a>}{" "}
      {earlier && <a href={`/view/${earlier}`}>Earlier slide</a>}
    </>
  );
}

export function SourceFindings({ source: { space, questions } }: { source: Source }): Child {
  const forOne = (finding: Finding): Actions =>
    finding.answers.map((answer): Action => {
      const label = finding.kind === "question" || answer === "ignore" ? ANSWERS[answer] : "List it again";
      return [label, async () => showRefusals(await send(space, [finding], answer))];
    });
  const forAll = (["same", "new", "ignore"] as const).map(
    (answer): Action => [`All: ${ANSWERS[answer].toLowerCase()}`, () => answerAll(space, answer)],
  );
  return tableSection<Finding>(
    {
      label: "Left out or in doubt",
      source: serverPages(api, `${pathOf(space)}/findings`),
      id: ({ id }) => id,
      columns: [
        ["Path", ({ path }) => path],
        ["State", ({ kind }) => KINDS[kind]],
        ["Reason", reasonOf],
      ],
      actions: forOne,
      empty: "The last scan has left nothing out, and doubts nothing.",
      everyMs: EVERY_MS,
    },
    (questions?.count ?? 0) > 1 ? forAll : [],
  );
}
