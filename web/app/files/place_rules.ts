// The hold and the expiry of a case or a space, as they concern the files that are already there.

import type { ApplyExpiry, ExpiryChanges, Hold } from "../api/generated.ts";
import { localTime, plural } from "../format.ts";
import { api, searches } from "../services.ts";
import { openForm } from "../ui/dialog.tsx";

/** The server's limit. */
const NAMED_MAX = 500;

interface Periods {
  expires_in_s?: number | null | undefined;
  idle_expires_in_s?: number | null | undefined;
}

export function holdText(hold: Hold | null | undefined): string | undefined {
  if (hold?.legal_hold) return `Legal hold: ${hold.legal_hold}`;
  return hold?.keep_until ? `Kept at least until ${localTime(hold.keep_until)}` : undefined;
}

export function isExpiryChanged(before: Periods, after: Periods): boolean {
  return before.expires_in_s !== after.expires_in_s || before.idle_expires_in_s !== after.idle_expires_in_s;
}

async function inSteps({ materials = [], ...request }: ApplyExpiry): Promise<ExpiryChanges[]> {
  const steps: ExpiryChanges[] = [];
  for (let start = 0; start === 0 || start < materials.length; start += NAMED_MAX) {
    let cursor: number | null | undefined;
    do {
      const step: ExpiryChanges = await api.post("/v1/expiry", {
        ...request,
        materials: materials.slice(start, start + NAMED_MAX),
        cursor,
      });
      steps.push(step);
      cursor = step.next_cursor;
    } while (typeof cursor === "number");
  }
  return steps;
}

function earliest(ends: (string | null | undefined)[]): string {
  const [first] = ends.filter((end) => typeof end === "string").sort();
  return first ? ` The first of them: ${localTime(first)}.` : "";
}

/** Says which stored files keep another expiry than that of their place, and offers to give them that of the place. */
export async function offerExpiry(place: ApplyExpiry): Promise<void> {
  const steps = await inSteps(place);
  const total = (kind: "extended" | "shortened" | "refused"): number =>
    steps.reduce((sum, step) => sum + step[kind], 0);
  if (total("extended") + total("shortened") === 0) return;
  const owner = place.case ? "case" : "space";
  await openForm({
    title: `Apply the ${owner}'s expiry to its files?`,
    text: [
      total("extended") > 0 &&
        `Without it, ${plural(total("extended"), "file")} will be deleted for good earlier than the ${owner} says.${earliest(steps.map((step) => step.first_old_end))}`,
      total("shortened") > 0 &&
        `With it, ${plural(total("shortened"), "file")} will be deleted for good sooner than now.${earliest(steps.map((step) => step.first_new_end))}`,
      total("refused") > 0 && `You may not change ${plural(total("refused"), "further file")}.`,
    ],
    action: "Apply",
    danger: total("shortened") > 0,
    send: () => searches.after(inSteps({ ...place, apply: true })),
  });
}
