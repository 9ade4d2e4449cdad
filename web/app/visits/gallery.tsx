// The slides of a visit: as its first screen, and beside the open slide.

import { useState } from "preact/hooks";
import { guestMaterial } from "../api/guest_slides.ts";
import { endVisit, leftOutOfVisit, type Visit, type VisitedSlide } from "../api/visit.ts";
import { leftOutText } from "../files/link_contents.tsx";
import { plural } from "../format.ts";
import { setParameters } from "../router.ts";
import { api, store } from "../services.ts";
import { closeDrawers } from "../sidebars.ts";
import { PictureColumn, PictureGrid, PictureLink } from "../slide_list/pictures.tsx";
import { Button, type Child, classes, IconButton } from "../ui/controls.tsx";
import { SearchBox } from "../ui/fields.tsx";
import { Icon } from "../ui/icons.tsx";
import { namesHidden } from "../ui/privacy.ts";
import { choice, chosenSlides, galleryPath, slidePath } from "./address.ts";
import { askForLogin } from "./entrance.tsx";
import { hasFolders, VisitFolders } from "./folders.tsx";
import { isListComplete, readingLink } from "./upkeep.ts";

export function visitTitle(visit: Visit): string {
  return visit.kind === "link" || namesHidden.value ? "Shared slides" : visit.space;
}

export function VisitGallery({ visit }: { visit: Visit }): Child {
  const slides = chosenSlides.value;
  const { words } = choice.value;
  const hide = readingLink.value?.hide;
  const hasTree = hasFolders.value && !namesHidden.value;
  const [showsTree, setShowsTree] = useState(false);
  return (
    <div class={classes({ "slide-list": true, "shows-tree": showsTree })}>
      <header class="list-head">
        <Heading visit={visit} />
        <WayOut visit={visit} />
      </header>
      {hasTree && <VisitFolders visit={visit} title={visitTitle(visit)} />}
      <div class="list-body">
        {!namesHidden.value && (
          <div class="list-tools">
            {hasTree && (
              <IconButton
                icon="folder"
                label="Folders"
                aria-pressed={showsTree}
                onClick={() => setShowsTree(!showsTree)}
              />
            )}
            <SearchBox placeholder="Search" value={words} find={(q) => setParameters({ q })} />
          </div>
        )}
        <div class="visit-status">
          <p role="status">
            {plural(slides.length, "slide")}
            {!isListComplete.value && " so far"}
            {hide && `, without ${hide === "label" ? "labels" : "labels and names"}`}
          </p>
          {leftOutOfVisit.value > 0 && <p>{leftOutText(leftOutOfVisit.value)}</p>}
          <Downloads visit={visit} />
        </div>
        {slides.length === 0 && isListComplete.value && (
          <p class="list-message">{words ? "No matches." : "There are no slides here yet."}</p>
        )}
        <PictureGrid list={{ total: slides.length }} item={(index) => item(visit, slides, index)} />
      </div>
    </div>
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

function WayOut({ visit }: { visit: Visit }): Child {
  if (visit.kind === "link") return null;
  if (visit.kind === "open") return <Button onClick={askForLogin}>Log in</Button>;
  return (
    <>
      {readingLink.value?.may_upload && <Button onClick={endVisit}>Upload</Button>}
      <a class="button" href="/spaces">
        All spaces
      </a>
    </>
  );
}

function Downloads({ visit }: { visit: Visit }): Child {
  const key = visit.kind === "link" ? visit.key : readingLink.value?.key;
  return key && !namesHidden.value && <a href={`/t/${encodeURIComponent(key)}/files/?index`}>Files to download</a>;
}

export function VisitSidebar({ visit }: { visit: Visit }): Child {
  const slides = chosenSlides.value;
  const { openId } = store.state;
  const at = slides.findIndex(({ id }) => id === openId);
  return (
    <nav class="list walked-list" aria-label="Slides">
      <a class="back-link" href={galleryPath(visit, choice.value)}>
        <Icon name="previous" />
        <span>Back to the gallery</span>
      </a>
      <PictureColumn
        list={{ total: slides.length }}
        item={(index) => item(visit, slides, index)}
        position={at < 0 ? undefined : at}
      />
    </nav>
  );
}

function item(visit: Visit, slides: VisitedSlide[], index: number): Child {
  const slide = slides[index];
  if (!slide) return null;
  const depth = choice.value.folder.split("/").length - 1;
  const name = namesHidden.value ? `Slide ${index + 1}` : slide.path.split("/").slice(depth).join("/");
  return (
    <li key={slide.id}>
      <PictureLink
        material={guestMaterial(api, slide.id)}
        name={name}
        href={slidePath(visit, slide.id)}
        onClick={closeDrawers}
      />
    </li>
  );
}
