// The folders of a visit, each with the number of slides that the gallery would show there.

import { computed } from "@preact/signals";
import { useState } from "preact/hooks";
import { type Visit, visitedSlides } from "../api/visit.ts";
import { count } from "../format.ts";
import { type Child, IconButton } from "../ui/controls.tsx";
import { choice, galleryPath, orderedSlides } from "./address.ts";
import { choose, subfolders } from "./choice.ts";

export const hasFolders = computed(() =>
  [...(visitedSlides.value?.values() ?? [])].some(({ path }) => path.includes("/")),
);

export function VisitFolders({ visit, title }: { visit: Visit; title: string }): Child {
  return (
    <nav class="folder-tree" aria-label="Folders">
      <ul>
        <Branch visit={visit} folder="" name={title} />
      </ul>
    </nav>
  );
}

function Branch({ visit, folder, name, total }: { visit: Visit; folder: string; name: string; total?: number }): Child {
  const { folder: current, words } = choice.value;
  const [isOpened, setOpened] = useState<boolean>();
  const isOpen = isOpened ?? current.startsWith(folder);
  const slides = isOpen || total === undefined ? choose(orderedSlides.value, { folder, words }) : [];
  const children = isOpen ? [...subfolders(slides, folder)] : [];
  return (
    <li>
      <div>
        <IconButton
          icon={isOpen && children.length === 0 ? "folder" : "next"}
          label={`Folders in ${name}`}
          aria-expanded={children.length > 0}
          onClick={() => setOpened(!isOpen)}
        />
        <a href={galleryPath(visit, { folder, words })} aria-current={folder === current && "page"}>
          <span>{name}</span> <span class="muted">{count(total ?? slides.length)}</span>
        </a>
      </div>
      {children.length > 0 && (
        <ul>
          {children.map(([child, within]) => (
            <Branch key={child} visit={visit} folder={`${folder}${child}/`} name={child} total={within} />
          ))}
        </ul>
      )}
    </li>
  );
}
