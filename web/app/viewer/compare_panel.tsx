// The panel that adds, arranges and aligns compared slides.

import { useState } from "preact/hooks";
import { consulted } from "../api/consultation.ts";
import type { SelectionPage } from "../api/generated.ts";
import { ifAbsent } from "../api/problem.ts";
import { findMaterials } from "../api/search.ts";
import { openTray, trayLabel } from "../cases/tray/tray_slides.ts";
import { dotted } from "../format.ts";
import { api, isGuest, store, visit } from "../services.ts";
import { conditionOf, onlySlides, withQuery } from "../studies/selection.ts";
import { Button, type Child, IconButton } from "../ui/controls.tsx";
import { Labelled, SearchInput, Slider } from "../ui/fields.tsx";
import { follow, useLoad, useRetry } from "../ui/hooks.ts";
import { attempt } from "../ui/notices.tsx";
import { caseNameOf, fileName, folderOf, namesHidden } from "../ui/privacy.ts";
import { PANES_MAX } from "../view_address.ts";
import { orderedSlides } from "../visits/address.ts";
import { choose } from "../visits/choice.ts";
import type { Pane } from "./panes/pane.tsx";
import { alignAutomatically } from "./panes/align_actions.ts";
import type { Mode } from "./panes/comparison.ts";
import type { PaneProps } from "./panes/viewer_layout.ts";

const MODES: [Mode, string][] = [
  ["together", "Side by side, moved together"],
  ["separate", "Side by side, moved separately"],
  ["over", "One over the other"],
];
const ROWS_MAX = 20;

export function ComparePanel({ layout: { comparison, aligner, main } }: PaneProps): Child {
  follow(comparison);
  const { panes, mode } = comparison;
  const option = ([value, label]: [Mode, string]): Child => (
    <label class="checkbox-field"><input type="radio" name="comparison" checked={value === mode} onChange={() => comparison.setMode(value)} />{label}</label>
  );
  const row = (pane: Pane): Child => (
    <div class="compared-row" role="group" aria-label={pane.name}>
      <div class="control-row"><h3>{pane.name}</h3><IconButton icon="close" label="Remove from the comparison" onClick={() => (comparison.remove(pane), main.viewer.focus())} /></div>
      {mode === "over" && <Slider label="Opacity in %" min={0} max={100} value={pane.opacity} set={(to) => comparison.setOpacity(pane, to)} />}
      <Button disabled={!pane.slide.value || isGuest} onClick={() => attempt(() => alignAutomatically(pane, main, comparison))}>Align automatically</Button>
      <Button disabled={!pane.slide.value} onClick={() => aligner.start(pane)}>Align by two points</Button>
    </div>
  );
  return (
    <>
      {panes.length > 0 && <div class="control-group" role="radiogroup" aria-label="Arrangement">{MODES.map(option)}</div>}
      {panes.map(row)}
      {panes.length < PANES_MAX ? <SlideChoice key={namesHidden.value} pick={(id) => comparison.add(id)} /> : <p class="muted">Four slides are the limit. Remove one to add another.</p>}
    </>
  );
}

function SlideChoice({ pick }: { pick: (id: string) => void }): Child {
  const [words, find] = useState("");
  const { last, error, reload } = useLoad(() => findCandidates(words.trim()), [words, store.state.material?.id]);
  useRetry(error, reload);
  return (
    <div class="control-group">
      <Labelled title="Add a slide" error={error}><SearchInput placeholder="Name, case or link" value={words} find={find} /></Labelled>
      <div class="choice-rows">{last?.length === 0 ? <p class="muted">No slide matches.</p> : last?.map(([id, label]) => <button key={id} onClick={() => pick(id)}>{label}</button>)}</div>
    </div>
  );
}

/** Slides of the same case or space come first. The open one comes last: adding it shows two places of one slide. */
async function findCandidates(q: string): Promise<[id: string, label: string][]> {
  const [linked, { material: open, access }] = [/\/view\/([a-z0-9-]+)/.exec(q)?.[1], store.state];
  if (linked) return [[linked, "The slide of this link"]];
  if (visit) return choose(orderedSlides.value, { folder: "", words: q }).slice(0, ROWS_MAX).map(({ id, path }) => [id, fileName({ id, name: path })]);
  if (consulted.value) return (openTray() ?? []).map((slide) => [slide.material.id, trayLabel(slide)]);
  if (access !== "full") return open ? [[open.id, fileName(open)]] : [];
  const filters = [...(open?.case ? [{ case: open.case, sort: "name" }] : []), {}];
  const pages = await Promise.all(filters.map((filter) => findMaterials(api, { kind: "slide", q, limit: ROWS_MAX, ...filter })));
  const labels = new Map(await neighboursInSpace(q));
  for (const found of pages.flatMap(({ items }) => items)) labels.set(found.material.id, dotted(fileName(found.material), caseNameOf(found) ?? folderOf(found.material)));
  return [...labels].sort(([a], [b]) => Number(a === open?.id) - Number(b === open?.id));
}

/** The open slide's space is searched as its list is, so a group's name finds its slides. */
async function neighboursInSpace(words: string): Promise<[id: string, label: string][]> {
  const { space, case: inCase } = store.state.material ?? {};
  if (space === undefined || inCase !== undefined) return [];
  const query = onlySlides({ space, filter: conditionOf(words), limit: String(ROWS_MAX) });
  const page = await api.get<SelectionPage>(withQuery("/v1/selection", query)).catch(ifAbsent);
  return (page?.items ?? []).map(({ material }) => [material.id, dotted(fileName(material), folderOf(material))]);
}
