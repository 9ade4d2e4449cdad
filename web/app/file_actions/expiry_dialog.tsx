// Gives a file an expiry of its own, or lets it follow the periods of its case or space.

import { signal } from "@preact/signals";
import { Edit } from "../api/edits.ts";
import type { Case, PatchMaterial, Space } from "../api/generated.ts";
import type { Material } from "../api/types.ts";
import { duration } from "../format.ts";
import { api, searches } from "../services.ts";
import { fateText, spaceNamed, trashRule } from "../trash/rule.tsx";
import type { Child } from "../ui/controls.tsx";
import { openForm } from "../ui/dialog.tsx";
import { DAY_S, limit } from "../ui/dialog_fields.tsx";
import { Labelled, Select } from "../ui/fields.tsx";

/** The dates are the file's own, so a place's period that moves on is no clash. */
interface Expiry {
  follows_place: boolean;
  expires_at: string | null;
  idle_expires_in_s: number | null;
}

const OF_PLACE: Expiry = { follows_place: true, expires_at: null, idle_expires_in_s: null };

function expiryOf({ follows_place, expires_at, idle_s }: Material): Expiry {
  if (follows_place) return OF_PLACE;
  return { follows_place: false, expires_at: expires_at ?? null, idle_expires_in_s: idle_s ?? null };
}

function secondsUntil(date: string): number {
  return Math.round((Date.parse(date) - Date.now()) / 1000);
}

function patchOf(changes: Partial<Expiry>): PatchMaterial {
  if (changes.follows_place) return { follows_place: true };
  const patch: PatchMaterial = {};
  if (changes.expires_at !== undefined) {
    patch.expires_in_s = changes.expires_at === null ? null : secondsUntil(changes.expires_at);
  }
  if (changes.idle_expires_in_s !== undefined) patch.idle_expires_in_s = changes.idle_expires_in_s;
  return patch;
}

async function placeOf(file: Material): Promise<Case | Space | undefined> {
  if (file.case !== undefined) return api.get<Case>(`/v1/cases/${file.case}`);
  return file.space === undefined ? undefined : spaceNamed(file.space);
}

function describePeriods(place: Case | Space | undefined): string {
  const periods: string[] = [];
  if (place?.expires_in_s) periods.push(`after ${duration(place.expires_in_s)}`);
  if (place?.idle_expires_in_s) periods.push(`when unread for ${duration(place.idle_expires_in_s)}`);
  return periods.length > 0 ? `Files there expire ${periods.join(" or ")}` : "Files there do not expire";
}

export async function setExpiry(file: Material): Promise<void> {
  const rule = await trashRule(file.space);
  const place = await placeOf(file);
  const placeName = place ? `the ${file.case ? "case" : "space"} ${place.name}` : "its place";
  const options = { place: `That of ${placeName}`, own: "Its own" };
  const chosen = signal<keyof typeof options>(file.follows_place ? "place" : "own");
  const leftS = file.expires_at === undefined ? undefined : secondsUntil(file.expires_at);
  const fixed = limit("Days from now", DAY_S, leftS);
  const idle = limit("Days without use", DAY_S, file.idle_s);

  function Fields(): Child {
    const isOwn = chosen.value === "own";
    return (
      <>
        <Labelled title="Expiry" hint={isOwn ? "Leave both fields empty to keep the file" : describePeriods(place)}>
          <Select options={options} value={chosen.value} choose={(key) => (chosen.value = key)} />
        </Labelled>
        {isOwn && [fixed.element, idle.element]}
      </>
    );
  }
  const dateIn = (seconds: number | null): string | null => {
    // Sending an unchanged period would start it again.
    if (seconds === leftS) return file.expires_at ?? null;
    return seconds === null ? null : new Date(Date.now() + seconds * 1000).toISOString();
  };
  let wanted = OF_PLACE;
  const read = (): Expiry => {
    if (chosen.value === "place") return OF_PLACE;
    return { follows_place: false, expires_at: dateIn(fixed.read()), idle_expires_in_s: idle.read() };
  };
  const edit = new Edit(api, `/v1/materials/${file.id}`, expiryOf(file), expiryOf, (changes, now: Material) => {
    // An expiry of its own replaces both of the place's periods, also with an empty field.
    const becomesOwn = now.follows_place && !wanted.follows_place;
    return { body: patchOf(becomesOwn ? wanted : changes) };
  });
  await openForm({
    title: `Expiry of ${file.name}`,
    text: [fateText("Expired files", rule)],
    fields: { expiry: { element: <Fields />, read } },
    action: "Save",
    send: ({ expiry }) => {
      wanted = expiry;
      return searches.after(edit.save(expiry));
    },
  });
}
