// The slides of a visit: as its first screen, and beside the open slide.

import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { guestMaterial } from "../api/guest_slides.ts";
import { endVisit, type Visit, type VisitedSlide } from "../api/visit.ts";
import { Preview } from "../files/preview.tsx";
import { count, plural } from "../format.ts";
import { closeDrawers } from "../frame/sidebars.ts";
import { setParameters } from "../router.ts";
import { api, store } from "../services.ts";
import { Button, type Child } from "../ui/controls.tsx";
import { SearchBox } from "../ui/fields.tsx";
import { Icon } from "../ui/icons.tsx";
import { fileName, namesHidden } from "../ui/privacy.ts";
import { choice, chosenSlides, galleryPath, slidePath } from "./address.ts";
import { subfolders } from "./choice.ts";
import { askForLogin } from "./entrance.tsx";
import { isListComplete, readingLink } from "./upkeep.ts";

/** Cards that are added at a time, while the visitor scrolls. */
const STEP = 120;

/** Where the visitor was, for the way back from a slide. */
let left = { path: "", top: 0, cards: STEP };

export function visitTitle(visit: Visit): string {
  return visit.kind === "link" || namesHidden.value ? "Shared slides" : visit.space;
}

export function VisitGallery({ visit }: { visit: Visit }): Child {
  const slides = chosenSlides.value;
  const { words } = choice.value;
  const hide = readingLink.value?.hide;
  return (
    <section class="visit" aria-label="Slides">
      <header class="board-head">
        <Heading visit={visit} />
        {!namesHidden.value && <SearchBox placeholder="Search" value={words} find={(q) => setParameters({ q })} />}
      </header>
      <p class="muted visit-facts">
        <span role="status">
          {plural(slides.length, "slide")}
          {!isListComplete.value && " so far"}
          {hide && `, without ${hide === "label" ? "labels" : "labels and names"}`}
        </span>
        <OtherWays visit={visit} />
      </p>
      <Cards key={galleryPath(visit, choice.value)} visit={visit} />
    </section>
  );
}

function Heading({ visit }: { visit: Visit }): Child {
  const names = namesHidden.value ? [] : choice.value.folder.split("/").slice(0, -1);
  const crumb = (name: string, at: number): Child => (
    <>
      {" / "}
      <a href={galleryPath(visit, { folder: `${names.slice(0, at + 1).join("/")}/`, words: "" })}>{name}</a>
    </>
  );
  return (
    <h1>
      <a href={galleryPath(visit)}>{visitTitle(visit)}</a>
      {names.map(crumb)}
    </h1>
  );
}

function OtherWays({ visit }: { visit: Visit }): Child {
  const key = visit.kind === "link" ? visit.key : readingLink.value?.key;
  const link = (label: string, run: () => void): Child => (
    <Button class="link-button" onClick={run}>
      {label}
    </Button>
  );
  return (
    <>
      {key && !namesHidden.value && <a href={`/t/${encodeURIComponent(key)}/files/?index`}>Files to download</a>}
      {readingLink.value?.may_upload && link("Upload", endVisit)}
      {visit.kind === "reader" && <a href="/spaces">All spaces</a>}
      {visit.kind === "open" && link("Log in", askForLogin)}
    </>
  );
}

function Cards({ visit }: { visit: Visit }): Child {
  const slides = chosenSlides.value;
  const { folder, words } = choice.value;
  const path = galleryPath(visit, choice.value);
  const isReturn = left.path === path;
  const [cards, setCards] = useState(isReturn ? left.cards : STEP);
  const scroller = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => scroller.current?.scrollTo(0, isReturn ? left.top : 0), []);
  const onScroll = ({ currentTarget: list }: { currentTarget: HTMLElement }): void => {
    left = { path, top: list.scrollTop, cards };
    if (cards < slides.length && list.scrollHeight - list.scrollTop < 2 * list.clientHeight) setCards(cards + STEP);
  };
  const folders = namesHidden.value ? [] : [...subfolders(slides, folder)];
  return (
    <div ref={scroller} class="visit-cards" onScroll={onScroll}>
      {folders.length > 0 && (
        <nav class="visit-folders" aria-label="Folders">
          {folders.map(([name, slideCount]) => (
            <a key={name} class="button" href={galleryPath(visit, { folder: `${folder}${name}/`, words })}>
              <Icon name="folder" />
              {name} <span class="muted">{count(slideCount)}</span>
            </a>
          ))}
        </nav>
      )}
      <div class="visit-grid">
        {slides.slice(0, cards).map((slide) => (
          <Card key={slide.id} visit={visit} slide={slide} />
        ))}
      </div>
      {slides.length === 0 && isListComplete.value && <p>{words ? "No matches." : "There are no slides here yet."}</p>}
    </div>
  );
}

export function VisitSidebar({ visit }: { visit: Visit }): Child {
  const slides = chosenSlides.value;
  const at = slides.findIndex(({ id }) => id === store.state.openId);
  const first = Math.max(0, at - STEP / 2);
  return (
    <nav class="list" aria-label="Slides">
      <a class="visit-back" href={galleryPath(visit, choice.value)}>
        <Icon name="previous" />
        Back to the gallery
      </a>
      <div class="file-results">
        {slides.slice(first, first + STEP).map((slide) => (
          <Card key={slide.id} visit={visit} slide={slide} />
        ))}
      </div>
    </nav>
  );
}

function reveal(card: HTMLElement | null): void {
  card?.scrollIntoView({ block: "nearest" });
}

function Card({ visit, slide: { id, path } }: { visit: Visit; slide: VisitedSlide }): Child {
  const material = guestMaterial(api, id);
  const isOpen = id === store.state.openId;
  const folder = path.slice(choice.value.folder.length, path.lastIndexOf("/") + 1).replace(/\/$/, "");
  return (
    <a
      ref={isOpen ? reveal : null}
      class="card"
      href={slidePath(visit, id)}
      title={namesHidden.value ? undefined : path}
      aria-current={isOpen ? "page" : undefined}
      onClick={closeDrawers}
    >
      <Preview material={material} />
      <span class="card-text">
        <span class="card-name">{fileName(material)}</span>
        {folder && !namesHidden.value && <span class="card-meta">{folder}</span>}
      </span>
    </a>
  );
}
