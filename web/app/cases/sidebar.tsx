// The list beside an open slide: the list that it came from, its case, or a search of all slides, results or other files.

import { signal } from "@preact/signals";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import type { MaterialKind } from "../api/search.ts";
import type { Material } from "../api/types.ts";
import { FileCards } from "./file_cards.tsx";
import { inNaturalOrder } from "../files/slide_names.ts";
import { showSide } from "../sidebars.ts";
import { isGuest, navigate, openCase, store, visit } from "../services.ts";
import { type Child, Disclosure, IconButton, Tabs } from "../ui/controls.tsx";
import { drafts } from "../ui/drafts.ts";
import { SearchBox } from "../ui/fields.tsx";
import { follow } from "../ui/hooks.ts";
import { namesHidden } from "../ui/privacy.ts";
import { dropTarget } from "../upload/file_selection.tsx";
import { UploadProgress, UploadsPanel } from "../upload/uploads_panel.tsx";
import { chosenSlides } from "../visits/address.ts";
import { CaseHeader } from "./case_header.tsx";
import { finishAndOpenNext } from "./next_case.ts";
import { CaseNotes, draftName } from "./notes.tsx";
import { openTray } from "./tray/tray_slides.ts";
import { FoundFiles, foundWithoutCase } from "../slide_list/found_files.tsx";
import { ListSidebar } from "../slide_list/sidebar.tsx";
import { currentWalk, stepWithin, usePlaceInList } from "../slide_list/walk.ts";

type Tab = "case" | MaterialKind;

const chosenTab = signal<Tab>("slide");

export function Sidebar(): Child {
  const walk = currentWalk();
  return walk ? <ListSidebar walk={walk} /> : <CaseOrSearch />;
}

function CaseOrSearch(): Child {
  follow(openCase.summary);
  const [{ material, me }, { found }, [words, find]] = [store.state, openCase, useState("")];
  const own = material && tabOf(material);
  // Opening a search result keeps the other results in view.
  useLayoutEffect(() => void (own && words === "" && (chosenTab.value = own)), [own]);
  useLayoutEffect(() => find(""), [namesHidden.value]);
  // A file that is not known yet may be a case's, and then the list of all slides would be loaded in vain.
  const wasKnown = useRef(false);
  if (own === chosenTab.value) wasKnown.current = true;
  const isWanted = (wasKnown.current && chosenTab.value !== "case") || store.state.problem !== undefined;
  const tab = chosenTab.value === "case" && !openCase.id ? "slide" : chosenTab.value;
  const options = { ...(openCase.id && { case: "Case" }), slide: "Slides", output: "Results", other: "Other" };
  return (
    <nav class="list" aria-label="Slides and files">
      {tab === "case" ? <UploadProgress /> : <UploadsPanel />}
      <Tabs<Tab> label="Kind" options={options} value={tab} choose={(key) => (chosenTab.value = key)} />
      {tab === "case" ? (
        <div class="list-part" {...(found && dropTarget(found.case))}>
          {found && <CaseHeader found={found} Heading="h2" actions={[["Finish and open next", finishAndOpenNext]]} />}
          {found && <Disclosure title={found.has_notes ? <strong>Notes</strong> : "Add a note"} kind="case-notes" opens={drafts().has(draftName(`/v1/cases/${found.case.id}/notes`))}><CaseNotes of={found.case} /></Disclosure>}
          <FileCards search={openCase.slides} layout="rows" withinCase empty="This case has no slides." />
        </div>
      ) : (
        <div class="list-part">
          <SearchBox placeholder="Name, case or barcode" aria-label="Search the list" value={words} find={find} />
          {me && isWanted && <FoundFiles kind={tab} words={words} />}
        </div>
      )}
    </nav>
  );
}

export function focusSearch(): void {
  if (store.state.openId) showSide("list", true);
  if (chosenTab.value === "case") chosenTab.value = "slide";
  // After the list has been rendered.
  queueMicrotask(() => document.querySelector<HTMLElement>(":is(.list, .library, .boards) [type=search]")?.focus());
}

function sequence(): string[] {
  if (visit) return chosenSlides.value.map(({ id }) => id);
  const tray = openTray();
  if (tray) return tray.map(({ material }) => material.id);
  if (openCase.id === undefined) return foundWithoutCase();
  return inNaturalOrder(openCase.slides.materials).map(({ material }) => material.id);
}

/** Opens the next or previous slide. This never leaves a case. */
export function stepSlide(by: 1 | -1): void {
  const selection = currentWalk()?.selection;
  if (selection) return stepWithin(selection, by);
  const { openId, material, problem } = store.state;
  if (openId !== undefined && !material && !problem) return; // Its case is not known yet.
  const ids = sequence();
  const at = ids.indexOf(openId ?? "");
  const id = at < 0 ? ids[0] : ids[at + by];
  if (id !== undefined) navigate(`/view/${id}`);
}

/** It is on the slide, because the list gives way to tools and small screens. */
export function SlideStepper(): Child {
  follow(openCase.slides);
  const [{ page, offset }, ids] = [openCase.slides, sequence()];
  const place = usePlaceInList().last;
  const at = place?.position ?? ids.indexOf(store.state.openId ?? "");
  const count = place?.total ?? ids.length;
  return (page || isGuest || place) && at >= 0 && count > 1 && (
    <div class="stepper glass">
      <IconButton icon="previous" label="Previous slide" keys="[" aria-disabled={at === 0} onClick={() => stepSlide(-1)} />
      <p aria-live="polite">{`${offset + at + 1} of ${page?.total ?? count}`}</p>
      <IconButton icon="next" label="Next slide" keys="]" aria-disabled={at === count - 1} onClick={() => stepSlide(1)} />
    </div>
  );
}

function tabOf(material: Material): Tab {
  if (material.origin) return "output";
  if (material.case !== undefined) return "case";
  return material.content?.kind === "other" ? "other" : "slide";
}
