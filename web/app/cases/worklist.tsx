// The home page: one row for each case, and the slides that are in none.

import { useLayoutEffect, useState } from "preact/hooks";
import { FirstDay } from "../administration/first_day.tsx";
import { ManualLink } from "../ui/manual_link.tsx";
import type { FoundCase } from "../api/generated.ts";
import { dayPeriod, NEEDS_A_CASE } from "../api/search.ts";
import type { Material } from "../api/types.ts";
import { FileCards } from "./file_cards.tsx";
import { Preview } from "../files/preview.tsx";
import { duration, localTime, plural } from "../format.ts";
import { isAdministrator } from "../live/identity.ts";
import { parameter, parameters, setParameters } from "../router.ts";
import { searches, store } from "../services.ts";
import { ActionButton } from "../ui/actions.tsx";
import { Button, type Child, Chip, IconButton, MessageCard } from "../ui/controls.tsx";
import { Labelled, SearchBox, Select } from "../ui/fields.tsx";
import { ChoiceFilter, DayFilter, TextFilter } from "../ui/filters.tsx";
import { useNow, useSearch } from "../ui/hooks.ts";
import { Pager } from "../ui/pager.tsx";
import { caseName, fileName, namesHidden } from "../ui/privacy.ts";
import { chooseUploads, dropTarget } from "../upload/file_selection.tsx";
import { arrivals } from "../upload/uploads.ts";
import { CASE_STATES, createCase } from "./case_actions.tsx";
import { isUnread, OpenWorkChips, progressOf } from "./case_header.tsx";
import { CaseMenus } from "./case_menus.tsx";
import { colleagueChoices, personName } from "../people/colleagues.ts";
import { IntakeChips } from "../intake/filing.tsx";
import { RuleOffer } from "../intake/rule_offer.tsx";
import { FileWaiting } from "../intake/rule_section.tsx";
import { useListPlace } from "./list_place.ts";
import { rememberWorklist, worklistQuery } from "./next_case.ts";
import { trayOf } from "./tray/tray_slides.ts";

const SLIDES_PER_PAGE = 24;
const THUMBNAILS_MAX = 4;
const SHOWN: Record<string, string> = { "": "All cases", unfinished: "Not closed", ...CASE_STATES, unread: "Unread", read: "Read", loose: "Without a case" };
const COLUMNS = ["Case", "Description", "Slides", "Progress", "Stains", "Age", "Assignee", "State"];

const [cases, waiting, loose] = [searches.create("cases"), searches.create("cases"), searches.create("materials")];

export function Worklist(): Child {
  const [{ me }, filters, now] = [store.state, parameters.value, useNow()];
  const [isFiltered, onlyLoose] = [[...filters.keys()].some((name) => name !== "sort"), parameter("show") === "loose"];
  const withLoose = onlyLoose || !["state", "show", "assignee", "priority"].some(parameter);
  const words = { q: parameter("q"), sender: parameter("person"), ...dayPeriod(parameter("day")) };
  useListPlace(cases);
  useSearch(cases, onlyLoose ? undefined : worklistQuery(filters));
  useSearch(loose, withLoose ? { ...words, kind: "slide", in_case: false, limit: SLIDES_PER_PAGE } : undefined);
  useLayoutEffect(() => rememberWorklist(filters), [filters]);
  useSearch(waiting, { for_name: NEEDS_A_CASE, limit: 10 });
  const rows = cases.page?.items.filter((found) => found.case.name !== NEEDS_A_CASE) ?? [];
  const [showsFilters, showFilters] = useState(false);
  const activeFilters = ["state", "show", "assignee", "day", "person"].filter(parameter).length;
  const [chosen, choose] = useState<string[]>([]);
  // Only what is on the screen is ever changed.
  const selected = rows.filter((found) => chosen.includes(found.case.id));
  const tickBox = (label: string, of: FoundCase[]): Child => {
    const isTicked = of.every((found) => selected.includes(found));
    const toggle = (): void => choose(rows.filter((found) => (of.includes(found) ? !isTicked : selected.includes(found))).map((found) => found.case.id));
    return <td class="tick"><label class="checkbox-field"><input type="checkbox" aria-label={label} checked={isTicked} onChange={toggle} /></label></td>;
  };
  return (
    <div class="library-page">
      <div class="library-head">
        <h1>Worklist</h1>
        <SearchBox aria-label="Search" placeholder="Number, description or slide" value={parameter("q")} find={(q) => setParameters({ q })} />
        {me?.user && <QuickFilter label="Mine" name="assignee" value="me" />}
        <QuickFilter label="Urgent" name="priority" value="urgent" />
        <Button aria-expanded={showsFilters} onClick={() => showFilters(!showsFilters)}>Filters{activeFilters > 0 && <span class="count">{activeFilters}</span>}</Button>
        <p class="muted">{cases.page && plural(cases.page.total - (cases.page.items.length - rows.length), "case")}</p>
        {waiting.page?.items.map((found) => found.slide_count > 0 && <a class="button primary" href={`/cases/${found.case.id}`}>{NEEDS_A_CASE}: {found.slide_count}</a>)}
        {loose.materials.length > 0 && !namesHidden.value && me?.teams?.map(({ team }) => <FileWaiting key={team} team={team} />)}
        {(me?.user || me?.administrator) && <ActionButton label="New case" run={createCase} />}
      </div>
      {showsFilters && (
        <div class="library-filters">
          <Labelled title="Show"><Select options={SHOWN} value={parameter("show") || parameter("state")} choose={chooseShown} /></Labelled>
          <ChoiceFilter title="Assignee" name="assignee" options={{ "": "Anybody", ...(me?.user && { me: "Me" }), none: "Nobody", ...colleagueChoices() }} />
          <DayFilter title="Day" name="day" />
          <TextFilter title="Sender" name="person" placeholder="Anybody" />
          <ChoiceFilter title="Sort by" name="sort" options={{ "": "Latest activity", priority: "Urgent first", oldest: "Oldest first", name: "Number" }} />
        </div>
      )}
      {rows.length > 0 && (
        <div class="table-scroll worklist" aria-busy={cases.outdated}>
          <table aria-label="Cases">
            <thead><tr>{tickBox("Select these cases", rows)}{COLUMNS.map((title) => <th scope="col" class={`of-${title.toLowerCase()}`}>{title}</th>)}</tr></thead>
            <tbody>{rows.map((found) => <CaseRow key={found.case.id} found={found} now={now}>{tickBox(`Select ${caseName(found.case)}`, [found])}</CaseRow>)}</tbody>
          </table>
        </div>
      )}
      {!onlyLoose && <Pager search={cases} empty={isFiltered ? "No case matches." : ""} />}
      {selected.length > 0 && <div class="case-controls chosen-cases glass"><p role="status">{selected.length} selected</p><CaseMenus of={selected} /><IconButton icon="close" label="Select none" onClick={() => choose([])} /></div>}
      {(onlyLoose || loose.materials.length > 0) && <div><h2>Slides without a case</h2>{loose.materials.length > 0 && arrivals.value.length === 0 && <RuleOffer as="div" names={loose.materials.map(({ material }) => material.name)} />}<FileCards search={loose} layout="grid" empty="None found." /></div>}
      {!isFiltered && [cases, loose].every(({ page, outdated }) => page?.total === 0 && !outdated) && <>{isAdministrator() && <FirstDay />}<FirstUpload /></>}
    </div>
  );
}

function chooseShown(key: string): void {
  const isState = key === "unfinished" || key in CASE_STATES;
  setParameters(isState ? { state: key, show: "" } : { state: "", show: key });
}

/** It lists work that waits, unless the user has chosen another state or order. */
function QuickFilter({ label, name, value }: { label: string; name: string; value: string }): Child {
  const isOn = parameter(name) === value;
  const changes = isOn ? { [name]: "" } : { [name]: value, state: parameter("state") || "unfinished", sort: parameter("sort") || "priority" };
  return <Button aria-pressed={isOn} onClick={() => setParameters(changes)}>{label}</Button>;
}

function CaseRow({ found, now, children }: { found: FoundCase; now: number; children: Child }): Child {
  const { id, description, created_at: created } = found.case;
  const tray = trayOf(found).filter(({ isRescanned }) => !isRescanned);
  const slides = tray.map(({ material }) => material);
  const stains = [...new Set(tray.flatMap(({ stain }) => stain || []))].join(", ");
  const about = namesHidden.value ? "" : description;
  const intake = tray.flatMap((slide) => slide.intake ?? []);
  const worst = intake.find(({ mismatch }) => mismatch) ?? intake.find(({ scan }) => scan?.verdict === "look");
  const link = (slide: Material): Child => <a key={slide.id} href={`/view/${slide.id}`} title={fileName(slide)} data-open={slide.id}><Preview material={slide} /></a>;
  return (
    <tr aria-label={caseName(found.case)} class={found.state} {...dropTarget(found.case)}>
      {children}
      <th scope="row"><a href={`/cases/${id}`}>{caseName(found.case)}</a> <Chip tone="bad" text={found.priority === "urgent" && "Urgent"} /> <Chip tone="busy" text={isUnread(found) && "Unread"} /> <IntakeChips intake={worst} /></th>
      <td class="of-description" title={about}><Chip text={found.has_notes && "Notes"} /> {about}</td>
      <td class="of-slides"><div class="case-slides">{slides.slice(0, THUMBNAILS_MAX).map(link)}</div></td>
      <td class="of-progress">{progressOf(found)} <OpenWorkChips found={found} /></td>
      <td class="of-stains" title={stains}>{stains}{stains && found.slide_count > found.slides.length && ", …"}</td>
      <td class="of-age" title={localTime(created)}>{duration((now - Date.parse(created)) / 1000)}</td>
      <td class="of-assignee">{found.assignee && personName(found.assignee)}</td>
      <td>{CASE_STATES[found.state]}</td>
    </tr>
  );
}

function FirstUpload(): Child {
  return (
    <MessageCard icon="slide" title="Upload your first slide" kind="empty">
      <p>Drop a whole-slide image or a scanner's folder here.</p>
      <Button kind="primary" icon="upload" onClick={() => chooseUploads()}>Choose files</Button>
      <p class="muted"><ManualLink page="../guide/scanner.md">How to let a scanner upload by itself</ManualLink></p>
      <p class="muted">View SVS, NDPI, MRXS, CZI, VSI, DICOM, SCN, BIF, Philips, OME-TIFF and other tiled TIFF slides. Any file can be stored.</p>
    </MessageCard>
  );
}
