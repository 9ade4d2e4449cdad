// The cards of found files, which can be selected and changed.

import { useState } from "preact/hooks";
import type { FoundMaterial } from "../api/generated.ts";
import { NEEDS_A_CASE } from "../api/search.ts";
import { nameOfLogin } from "../people/colleagues.ts";
import { Candidates, IntakeChips } from "../intake/filing.tsx";
import { Tray } from "./tray/tray.tsx";
import { openTray, stainOf } from "./tray/tray_slides.ts";
import { age, dotted, fileSize } from "../format.ts";
import type { LiveSearch } from "../live/live_search.ts";
import { openCase, store } from "../services.ts";
import { ActionButtons } from "../ui/actions.tsx";
import { type Child, Chip, IconButton, ProgressBar } from "../ui/controls.tsx";
import { Checkbox } from "../ui/fields.tsx";
import { follow } from "../ui/hooks.ts";
import { Pager } from "../ui/pager.tsx";
import { caseNameOf, fileName, namesHidden } from "../ui/privacy.ts";
import { showFileActions } from "../file_actions/file_actions.tsx";
import { lifetimeText, materialState } from "../files/material_state.ts";
import { Preview } from "../files/preview.tsx";
import { selectionActions } from "../file_actions/selection_actions.tsx";
import { inNaturalOrder } from "../files/slide_names.ts";

interface Props {
  search: LiveSearch<"materials">;
  /** Rows are shown beside an open slide of a case. */
  layout: "grid" | "rows";
  /** Sorts naturally, and leaves out the case and the sender. */
  withinCase?: boolean;
  empty: string;
}

export function FileCards(props: Props): Child {
  const { search, layout, withinCase, empty } = props;
  follow(search);
  const tray = withinCase && search === openCase.slides ? openTray() : undefined;
  const byId = new Map(search.materials.map((found) => [found.material.id, found]));
  const files = tray?.flatMap(({ material }) => byId.get(material.id) ?? []) ?? (withinCase ? inNaturalOrder(search.materials) : search.materials);
  const mayChange = (found: FoundMaterial): boolean => found.may_change && !namesHidden.value;
  const selectable = layout === "grid" ? files.filter((found) => mayChange(found) && found.material.state !== "receiving") : [];
  const ids = selectable.map(({ material }) => material.id);
  const [chosen, choose] = useState<string[]>([]);
  // Only what is on the screen is ever changed.
  const selected = selectable.filter(({ material }) => chosen.includes(material.id)).map((found) => ({ ...found, stain: stainOf(found.material, search.page?.intake?.[found.material.id]) }));
  const toggle = (id: string, isRange: boolean): void => {
    const ends = [ids.indexOf(id), ids.indexOf(chosen.at(-1) ?? id)];
    const range = isRange && !ends.includes(-1) ? ids.slice(Math.min(...ends), Math.max(...ends) + 1) : [];
    choose(chosen.includes(id) ? chosen.filter((other) => other !== id) : [...chosen, ...range, id]);
  };
  const controls = (found: FoundMaterial | undefined): Child => {
    if (!found) return null;
    const { id, name } = found.material;
    const [intake, of] = [search.page?.intake?.[id], openCase.found?.case];
    const needsCase = layout === "grid" && of?.name === NEEDS_A_CASE && of.id === found.material.case && !namesHidden.value;
    return (
      <>
        {needsCase && intake && <Candidates material={found.material} intake={intake} of={of} />}
        {ids.includes(id) && <label class="card-select"><input type="checkbox" aria-label={`Select ${name}`} checked={chosen.includes(id)} onClick={(event) => toggle(id, event.shiftKey)} /></label>}
        {mayChange(found) && <IconButton icon="more" label={`Actions: ${name}`} aria-haspopup="dialog" onClick={() => showFileActions(found.material)} />}
      </>
    );
  };
  const card = (found: FoundMaterial): Child => <div key={found.material.id} class="file-card">{cardLink(found, props)}{controls(found)}</div>;
  return (
    <div class="file-results">
      {ids.length > 0 && (
        <div class="selection">
          <Checkbox label={(search.page?.total ?? 0) > files.length ? "Select all on this page" : "Select all"} checked={selected.length === ids.length} set={(all) => choose(all ? ids : [])} />
          {selected.length > 0 && <><p role="status">{selected.length} selected</p><ActionButtons of={selectionActions(selected)} /></>}
        </div>
      )}
      {tray ? <Tray slides={tray} layout={layout} controls={({ material }) => controls(byId.get(material.id))} /> : <div class={`file-${layout}`} aria-busy={search.outdated}>{files.map(card)}</div>}
      <Pager search={search} empty={empty} />
    </div>
  );
}

function cardLink(found: FoundMaterial, { search: { page }, layout, withinCase }: Props): Child {
  const [{ material }, now] = [found, Date.now()];
  const { id, content } = material;
  const origin = !withinCase && dotted(caseNameOf(found), nameOfLogin(material.owner), fileSize(material));
  const { tone, text, progress } = materialState(material);
  return (
    <a class="card" href={`/view/${id}`} data-open={id} aria-current={id === store.state.openId ? "page" : undefined}>
      <span class="card-pictures">
        {layout === "grid" && content?.kind === "slide" && !namesHidden.value && <Preview material={material} kind="label" />}
        <Preview material={material} />
      </span>
      <span class="card-text">
        <span class="card-name">{fileName(material)}</span>
        <span class="card-meta">{dotted(origin, age(material.created_at, now), lifetimeText(material, namesHidden.value))}</span>
        <span class="card-chips">
          <Chip tone="stain" text={content?.kind !== "other" && !material.origin && stainOf(material, page?.intake?.[id])} />
          <Chip tone={tone} text={text} />
          <IntakeChips intake={page?.intake?.[id]} />
          <Chip text={page?.seen?.includes(id) && "Seen"} />
          <Chip tone="busy" text={page?.annotated?.includes(id) && "Annotated"} />
        </span>
        {content?.kind === "unreadable" && !namesHidden.value && <span class="card-meta bad">{content.reason}</span>}
        <ProgressBar value={progress} />
      </span>
    </a>
  );
}
