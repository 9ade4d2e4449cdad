// The case or folder of a pane's slide, and whether it is that of the open one.

import type { Case } from "../../api/generated.ts";
import { ifAbsent } from "../../api/problem.ts";
import { useRetried } from "../../files/preview.tsx";
import { api, openCase, store } from "../../services.ts";
import { follow } from "../../ui/hooks.ts";
import { folderOf } from "../../ui/privacy.ts";
import type { Pane } from "./pane.tsx";

export function useCaseOf({ material }: Pane): Case | undefined {
  follow(openCase.summary);
  const id = store.state.me && material?.case;
  const isOpen = id === store.state.material?.case;
  const other = useRetried(
    () => (id && !isOpen ? api.get<Case>(`/v1/cases/${id}`).catch(ifAbsent) : undefined),
    [id, isOpen],
  );
  return [openCase.found?.case, other].find((found) => found && found.id === id);
}

/** The folder of a compared slide, unless it is that of the open one. */
export function otherFolder({ material }: Pane, main: Pane): string | undefined {
  if (!material || material.case !== undefined) return undefined;
  const folder = folderOf(material);
  return folder === folderOf(main.material ?? {}) ? undefined : folder;
}

export function caseWarning({ material }: Pane, main: Pane): string | undefined {
  if (!material || material.case === main.material?.case) return undefined;
  return material.case ? "Different case" : "Not in this case";
}
