// The one list of deletions: of all places, or of the space that the address names.

import type { Deletion, DeletionKind, Trash } from "../api/generated.ts";
import { serverPages } from "../api/paging.ts";
import { folderPath } from "../files/folder_path.ts";
import { count, localTime, plural } from "../format.ts";
import { parameter } from "../router.ts";
import { api } from "../services.ts";
import { withQuery } from "../studies/selection.ts";
import type { Actions } from "../ui/actions.tsx";
import type { Child } from "../ui/controls.tsx";
import { confirm } from "../ui/dialog.tsx";
import { TextFilter } from "../ui/filters.tsx";
import { useLive } from "../ui/hooks.ts";
import { namesHidden } from "../ui/privacy.ts";
import { type Column, Table } from "../ui/table.tsx";
import { FoundInTrash, showFilesOf } from "./files.tsx";
import { purge, undo } from "./restore.ts";
import { fateText, trashRule } from "./rule.tsx";

/** Deletions have no events. */
const REFRESH_MS = 5_000;

const NOUNS: Record<DeletionKind, string> = {
  files: "file",
  case: "file",
  overwritten: "overwritten file",
  expired: "expired file",
  first_site: "file",
  refused: "refused upload",
};

const COLUMNS: Column<Deletion>[] = [
  ["What", describe],
  ["Files", paths],
  ["Time", ({ at }) => localTime(at)],
  ["By", ({ by, kind }) => (kind === "first_site" ? "The first site" : by)],
  ["Kept until", ({ until }) => localTime(until)],
];

function describe({ kind, files, places, case: caseId }: Deletion): string {
  const place = namesHidden.value ? "" : places.join(", ");
  const what = plural(files, NOUNS[kind]);
  if (caseId !== undefined) return `The case ${place} with ${what}`;
  return place ? `${what} in ${place}` : what;
}

function paths({ names, files, gave_way: gaveWay }: Deletion): Child {
  const shown = namesHidden.value ? [] : names;
  return (
    <div class="deleted-paths">
      {shown.map((name) => (
        <p>{name}</p>
      ))}
      {shown.length > 0 && files > shown.length && <p class="muted">and {count(files - shown.length)} more</p>}
      {gaveWay > 0 && <p class="gave-way">{plural(gaveWay, "file")} deleted for good for lack of room</p>}
    </div>
  );
}

function actionsOn(deletion: Deletion): Actions {
  const what = describe(deletion);
  const askToPurge = (): Promise<unknown> =>
    confirm("Delete for good?", `${what}. This cannot be undone.`, "Delete for good", () => purge(deletion));
  // All of it may have given way.
  if (deletion.files === 0 && deletion.case === undefined) return [];
  return [
    ["Undo", () => undo(deletion)],
    deletion.files > 0 && !namesHidden.value && ["Show files", () => showFilesOf(deletion, what)],
    ["Delete for good", askToPurge],
  ];
}

/** Says how long files are kept, and how far back the trash really reaches. */
function Reach({ space }: { space: string }): Child {
  const rule = useLive(() => trashRule(space || undefined), [space]);
  const reach = useLive(() => api.get<Trash>("/v1/trash"), [], REFRESH_MS).last?.reaches_back_to;
  // The reason would name the space.
  const isHidden = namesHidden.value && space !== "";
  return (
    <>
      <p class="muted">{!isHidden && (rule.value ? fateText("Deleted and expired files", rule.value) : rule.error)}</p>
      {reach && (
        <p class="gave-way">
          The cluster has lacked room, so the trash reaches back only to {localTime(reach)}. What was deleted earlier
          may be gone.
        </p>
      )}
    </>
  );
}

export function TrashPage(): Child {
  const space = parameter("space");
  const maySearch = space === "" && !namesHidden.value;
  const words = maySearch ? parameter("q") : "";
  const place = namesHidden.value ? "a space" : <a href={folderPath(space)}>{space}</a>;
  return (
    <div class="library-page trash">
      <div class="library-head">
        <h1>Trash{space && <> of {place}</>}</h1>
        {space && <a href="/trash">Show all places</a>}
      </div>
      <Reach space={space} />
      {maySearch && <TextFilter title="Find a file" name="q" placeholder="Name, barcode, case or sender" />}
      {words ? (
        <FoundInTrash key={words} words={words} />
      ) : (
        <Table
          key={space}
          label="Deletions"
          source={serverPages<Deletion>(api, space ? withQuery("/v1/deletions", { space }) : "/v1/deletions")}
          id={({ id }) => id}
          columns={COLUMNS}
          empty="The trash has nothing that you may restore."
          actions={actionsOn}
          everyMs={REFRESH_MS}
        />
      )}
    </div>
  );
}
