// Services shared by the lists of cases, slides and other files.

import type { Api } from "../api/api.ts";
import type { OpenCase } from "../live/open_case.ts";
import type { Searches } from "../live/live_search_registry.ts";
import type { State, Store } from "../live/store.ts";
import type { Notices } from "../panels/notices.ts";
import type { Thumbnails } from "../panels/thumbnails.ts";

export interface LibraryDeps {
  api: Api;
  store: Store<State>;
  searches: Searches;
  openCase: OpenCase;
  thumbnails: Thumbnails;
  labels: Thumbnails;
  notices: Notices;
  navigate: (path: string) => void;
  /** Opens the file chooser, to upload into a case if one is given. */
  choose: (caseId?: string) => void;
}
