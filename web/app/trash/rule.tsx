// Finds out and says what becomes of a place's files when they are deleted, are replaced or expire.

import type { Space, Trash } from "../api/generated.ts";
import { duration } from "../format.ts";
import { api } from "../services.ts";
import type { Child } from "../ui/controls.tsx";
import { useLoad } from "../ui/hooks.ts";

export interface TrashRule {
  keepS: number;
  /** Undefined if files go to the trash. */
  whyFinal: string | undefined;
}

export function spaceNamed(name: string): Promise<Space> {
  return api.get<Space>(`/v1/spaces/${encodeURIComponent(name)}`);
}

/** Without a space, the rule of the cluster, which all cases follow. */
export async function trashRule(space?: string): Promise<TrashRule> {
  const { keep_s: keepS } = await api.get<Trash>("/v1/trash");
  if (keepS === 0) return { keepS, whyFinal: "this cluster keeps nothing in the trash" };
  const skipsTrash = space !== undefined && (await spaceNamed(space)).skips_trash;
  return { keepS, whyFinal: skipsTrash ? `the space ${space} skips the trash` : undefined };
}

/** `files` is a plural, such as "Expired files". */
export function fateText(files: string, { keepS, whyFinal }: TrashRule): string {
  if (whyFinal) return `${files} are deleted for good at once, because ${whyFinal}.`;
  return `${files} go to the trash, and are deleted for good ${duration(keepS)} later, or sooner if the cluster lacks room.`;
}

/** For the forms and facts about a place's periods. */
export function ExpiryNote({ space }: { space?: string | undefined }): Child {
  const { value: rule, error } = useLoad(() => trashRule(space), [space]);
  return (
    <p class="muted">
      The periods also apply to stored files without an expiry of their own, and start again when they are changed.{" "}
      {rule ? fateText("Expired files", rule) : error}
    </p>
  );
}

export function trashPath(space: string): string {
  return `/trash?${new URLSearchParams({ space })}`;
}
