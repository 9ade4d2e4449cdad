// One summary when the uploads are done. It stays until it is closed, because people leave during long uploads.

import { useLayoutEffect } from "preact/hooks";
import type { Material } from "../api/types.ts";
import { moveIfStillIn, moveToCase } from "../files/changes.ts";
import { RuleOffer } from "../intake/rule_offer.tsx";
import { count, plural } from "../format.ts";
import { api, searches, store } from "../services.ts";
import { ActionButton } from "../ui/actions.tsx";
import { Button, type Child, IconButton } from "../ui/controls.tsx";
import { Icon } from "../ui/icons.tsx";
import { notices } from "../ui/notices.tsx";
import { namesHidden } from "../ui/privacy.ts";
import type { Arrival } from "./case_assignment.ts";
import { isUnderway } from "./upload_queue.ts";
import { arrivals, examining, repeats, updateArrival, uploadRepeats } from "./uploads.ts";

export function UploadSummary(): Child {
  const files = arrivals.value;
  const isDone = files.length + repeats.value.length > 0 && examining.value === 0 && !store.state.uploads.some(isUnderway);
  const broken = files.filter(({ material }) => material?.content?.kind === "unreadable").length;
  const title = `${plural(files.length, "file")} arrived${broken > 0 ? `, ${count(broken)} cannot be shown` : ""}`;
  const lines = isDone ? [oneCopyLine(files), repeatLine(), ...files.flatMap(problemLines), ...assignmentLines(files), ...placeLines(files)].filter(Boolean) : [];
  const close = (): void => void ([arrivals.value, repeats.value] = [[], []]);
  useLayoutEffect(() => {
    if (!isDone) return;
    searches.refresh("now");
    if (lines.length > 0) return;
    notices.show(`${title}.`, "plain", "arrived");
    close();
  }, [isDone, files]);
  return lines.length > 0 && !namesHidden.value && (
    <section class="upload-summary" aria-label="Uploaded files">
      <div><strong>{title}</strong><IconButton icon="close" label="Close" onClick={close} /></div>
      <ul tabindex={0}>{lines}</ul>
    </section>
  );
}

function oneCopyLine(all: Arrival[]): Child {
  const files = all.filter(({ material }) => material?.accepted_with_one_copy);
  return files.length > 0 && (
    <li><Icon name="warning" /><span>Stored with only one copy, because no other node can take it now: {subject(files)}. Keep the originals.</span></li>
  );
}

function repeatLine(): Child {
  const files = repeats.value.map(({ file }) => file);
  return files.length > 0 && (
    <li>
      <span title={files.map(({ name }) => name).join("\n")}>Already here with the same name and size, and not uploaded again: {subject(files)}.</span>
      <Button onClick={uploadRepeats}>Upload anyway</Button>
    </li>
  );
}

function problemLines({ name, material, intake, warning }: Arrival): Child[] {
  // The glass is still at hand.
  const defects = material?.content?.kind === "slide" && intake?.scan?.defects.map(({ text }) => text).join(" · ");
  const rescan = intake?.rescan_of && "It is a rescan, and opens in place of the earlier scan.";
  return [material?.content?.kind === "unreadable" && material.content.reason, warning, defects, rescan].map((text) => text && <li><Icon name="warning" /><span>{name}: {text}</span></li>);
}

function assignmentLines(all: Arrival[]): Child[] {
  return [...new Map(all.flatMap(({ assigned }) => (assigned ? [[assigned.id, assigned.name] as const] : [])))].map(([id, name]) => {
    const files = all.filter(({ assigned }) => assigned?.id === id);
    return <li key={id}><span>{subject(files)} went to <a href={`/cases/${id}`}>{name}</a>.</span><ActionButton label="Undo" subject={name} run={() => unassign(files)} /></li>;
  });
}

async function unassign(files: Arrival[]): Promise<void> {
  for (const { assigned, ...file } of files) {
    const current = await api.get<Material>(`/v1/materials/${file.id}`);
    // Somebody may have moved it to the right case in the meantime.
    updateArrival({ ...file, material: current.case === assigned?.id ? await moveIfStillIn(file.id, current.case, moveToCase(file.id, undefined)) : current });
  }
}

function placeLines(files: Arrival[]): Child[] {
  const unplaced = files.filter(({ material }) => material && material.case === undefined && material.space === undefined);
  const slides = unplaced.filter(({ material }) => material?.content?.kind === "slide").map(({ name }) => name);
  const others = files.filter(({ material }) => material?.content?.kind === "other" && material.key === undefined);
  return [
    others.length > 0 && <li><span>Not a slide: {subject(others)}. See <a href="/files">Other files</a>.</span></li>,
    unplaced.length > 0 && store.state.cluster?.auth !== "off" && <li><span>Only you and administrators can see {subject(unplaced)}. To share a file, move it to a case.</span></li>,
    slides.length > 0 && <RuleOffer as="li" names={slides} />,
  ];
}

function subject(files: { name: string }[]): string {
  return files.length <= 2 ? files.map(({ name }) => name).join(" and ") : plural(files.length, "file");
}
