// Says what becomes of a file's results before it is trashed or deleted.

import { plural } from "../format.ts";
import type { Api } from "./api.ts";
import type { ResultCounts } from "./generated.ts";

/** Empty if the file has no results. */
export async function describeResults(api: Api, material: string): Promise<string> {
  const { removed, kept } = await api.get<ResultCounts>(`/v1/materials/${material}/results`);
  const sentences = [removed > 0 && `${plural(removed, "result")} will go with it.`, kept > 0 && `${plural(kept, "published or held result")} will stay.`];
  return sentences.filter(Boolean).join(" ");
}
