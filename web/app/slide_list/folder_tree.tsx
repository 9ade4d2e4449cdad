// The folders of a space, each with the number of files that the list would show there.

import { useRef, useState } from "preact/hooks";
import type { SelectionPage } from "../api/generated.ts";
import type { Folder } from "../api/upload/file_upload.ts";
import { folderPath } from "../files/folder_path.ts";
import { COLLATOR } from "../files/slide_names.ts";
import { count } from "../format.ts";
import { parameters } from "../router.ts";
import { api } from "../services.ts";
import { withQuery } from "../studies/selection.ts";
import { Button, type Child, IconButton } from "../ui/controls.tsx";
import { useLive } from "../ui/hooks.ts";

/** Drawing a thousand would hold up the pictures. */
const FOLDERS_AT_FIRST = 50;

interface Tree {
  current: Folder;
  /** The list's own response, which has the current folder's counts. */
  listed: SelectionPage | undefined;
  filter: string;
  version: string;
}

export function FolderTree(tree: Tree): Child {
  return (
    <nav class="folder-tree" aria-label="Folders">
      <ul>
        <Branch tree={tree} prefix="" name={tree.current.space} />
      </ul>
    </nav>
  );
}

function Branch({ tree, prefix, name, files }: { tree: Tree; prefix: string; name: string; files?: number }): Child {
  const { current, filter, version } = tree;
  const [isOpened, setOpened] = useState<boolean>();
  const isOpen = isOpened ?? current.prefix.startsWith(prefix);
  const path = withQuery("/v1/selection", { space: current.space, prefix, filter, limit: "1" });
  const isCurrent = prefix === current.prefix;
  const asks = isOpen && !isCurrent;
  const asked = useLive(() => (asks ? api.get<SelectionPage>(path) : undefined), [path, asks, version]).last;
  // The counts stay while another list loads.
  const known = useRef<SelectionPage | undefined>(undefined);
  known.current = (isCurrent ? tree.listed : asked) ?? known.current;
  const page = known.current;
  const [showsAll, setShowsAll] = useState(false);
  const children = Object.entries(page?.folders ?? {}).sort(([one], [other]) => COLLATOR.compare(one, other));
  const shown = children.filter(
    ([child], at) => showsAll || at < FOLDERS_AT_FIRST || current.prefix.startsWith(prefix + child),
  );
  const search = parameters.value.size > 0 ? `?${parameters.value}` : "";
  const total = files ?? page?.total;
  return (
    <li>
      <div>
        <IconButton
          icon={page?.folder_count === 0 ? "folder" : "next"}
          label={`Folders in ${name}`}
          aria-expanded={isOpen && children.length > 0}
          onClick={() => setOpened(!isOpen)}
        />
        <a href={folderPath(current.space, prefix) + search} aria-current={isCurrent && "page"}>
          <span>{name}</span> <span class="muted">{total !== undefined && count(total)}</span>
        </a>
      </div>
      {isOpen && page && children.length > 0 && (
        <ul>
          {shown.map(([child, within = 0]) => (
            <Branch key={child} tree={tree} prefix={prefix + child} name={child.slice(0, -1)} files={within} />
          ))}
          {shown.length < children.length && (
            <li>
              <Button onClick={() => setShowsAll(true)}>{`Show all ${count(children.length)} folders`}</Button>
            </li>
          )}
          {showsAll && page.folder_count > children.length && (
            <li class="muted">The search finds {count(page.folder_count - children.length)} more</li>
          )}
        </ul>
      )}
    </li>
  );
}
