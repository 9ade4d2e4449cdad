// The lists of cases, slides and other files, shown while no slide is open.

import { dayPeriod, type MaterialQuery } from "../api/search.ts";
import { CasePage } from "./case_page.tsx";
import { LookupPage } from "../intake/lookup_page.tsx";
import { Worklist } from "./worklist.tsx";
import { type List, parameter } from "../router.ts";
import { searches, store } from "../services.ts";
import { type Child, NavLinks } from "../ui/controls.tsx";
import { ChoiceFilter, DayFilter, TextFilter } from "../ui/filters.tsx";
import { useSearch } from "../ui/hooks.ts";
import { onDemand } from "../ui/on_demand.tsx";
import { UploadsPanel } from "../upload/uploads_panel.tsx";
import { FileCards } from "./file_cards.tsx";

const FILES_PER_PAGE = 48;

const TrashPage = onDemand(async () => (await import("../trash/trash_page.tsx")).TrashPage);

type ListOfFiles = Exclude<List, "trash">;

const LIST_PAGES: Record<ListOfFiles, { title: string; empty: string; query: Partial<MaterialQuery> }> = {
  slides: { title: "All slides", empty: "No slides yet.", query: { kind: "slide" } },
  files: { title: "Other files", empty: "Uploaded files that are not slides appear here.", query: { kind: "other" } },
};

const LINKS = { "/": "Worklist", "/slides": LIST_PAGES.slides.title, "/files": LIST_PAGES.files.title, "/trash": "Trash" };
const SEARCHES = { slides: searches.create("materials"), files: searches.create("materials") };

export function Library(): Child {
  const { route, me, access } = store.state;
  return (
    <div class="library">
      <div class="library-bar">{access === "full" && <NavLinks label="Lists" links={LINKS} current={`/${route.list ?? ""}`} />}<UploadsPanel /></div>
      {me && (route.list === "trash" ? <TrashPage /> : route.list ? <FileList key={route.list} list={route.list} /> : route.case ? <CasePage key={route.case} /> : route.lookup ? <LookupPage /> : <Worklist />)}
    </div>
  );
}

function FileList({ list }: { list: ListOfFiles }): Child {
  const { title, empty, query } = LIST_PAGES[list];
  useSearch(SEARCHES[list], { ...query, q: parameter("q"), sender: parameter("sender"), sort: parameter("sort"), verdict: parameter("verdict"), ...dayPeriod(parameter("day")), limit: FILES_PER_PAGE });
  return (
    <div class="library-page">
      <div class="library-head"><h1>{title}</h1></div>
      <div class="library-filters">
        <TextFilter title="Search" name="q" placeholder="Name, barcode, case or sender" />
        <DayFilter title="Day" name="day" />
        <TextFilter title="Sender" name="sender" placeholder="Anybody" />
        {list === "slides" && <ChoiceFilter title="Scan" name="verdict" options={{ "": "Any", look: "Look at this", good: "Good" }} />}
        <ChoiceFilter title="Sort by" name="sort" options={{ "": "Newest first", oldest: "Oldest first", name: "Name", case: "Case", sender: "Sender" }} />
      </div>
      <FileCards search={SEARCHES[list]} layout="grid" empty={["q", "day", "sender", "verdict"].some(parameter) ? "No matches." : empty} />
    </div>
  );
}
