// Lists files in the trash, those of one deletion or those that a search finds, and restores single ones.

import type { Deletion, FoundMaterial } from "../api/generated.ts";
import { type PageSource, serverPages } from "../api/paging.ts";
import { ifAbsent } from "../api/problem.ts";
import type { Material } from "../api/types.ts";
import { fileSize, localTime } from "../format.ts";
import { api } from "../services.ts";
import type { Actions } from "../ui/actions.tsx";
import type { Child } from "../ui/controls.tsx";
import { confirm, Dialog, openDialog } from "../ui/dialog.tsx";
import { type Column, Table } from "../ui/table.tsx";
import { pathOf, restoreFile } from "./restore.ts";

const SIZE: Column<Material> = ["Size", fileSize];
const UNTIL: Column<Material> = ["Kept until", (file) => localTime(file.trashed_until)];

function deleteForGood(file: Material): Promise<unknown> {
  const warning = "The file, its annotations and the results that went with it cannot be restored.";
  return confirm(`Delete ${pathOf(file)} for good?`, warning, "Delete for good", () =>
    api.delete(`/v1/materials/${file.id}?for_good=true`),
  );
}

function actionsOn(file: Material, returnsAlone: boolean): Actions {
  return [returnsAlone && ["Restore", () => restoreFile(file)], ["Delete for good", () => deleteForGood(file)]];
}

export function showFilesOf(deletion: Deletion, title: string): Promise<void> {
  const pages = serverPages<Material>(api, `/v1/deletions/${deletion.id}/materials`);
  // A deletion ends with its last file.
  const source: PageSource<Material> = async (cursor) => (await pages(cursor).catch(ifAbsent)) ?? { items: [] };
  const returnsAlone = deletion.case === undefined;
  return openDialog(({ close }) => (
    <Dialog title={title} kind="deleted-files" close={close}>
      {!returnsAlone && <p>These files return only with their case.</p>}
      <Table
        label="Files"
        source={source}
        id={({ id }) => id}
        columns={[["File", pathOf], SIZE, UNTIL]}
        empty="The trash has none of its files."
        actions={(file) => actionsOn(file, returnsAlone)}
      />
    </Dialog>
  ));
}

export function FoundInTrash({ words }: { words: string }): Child {
  const query = new URLSearchParams({ trashed: "true", q: words });
  const columns: Column<FoundMaterial>[] = [
    ["File", ({ material }) => pathOf(material)],
    ["Case", (found) => found.case_name],
    ...[SIZE, UNTIL].map(([title, cell]): Column<FoundMaterial> => [title, ({ material }) => cell(material)]),
  ];
  return (
    <Table
      label="Files"
      source={serverPages<FoundMaterial>(api, `/v1/search/materials?${query}`)}
      id={({ material }) => material.id}
      columns={columns}
      empty="No matches."
      actions={({ material }) => actionsOn(material, true)}
    />
  );
}
