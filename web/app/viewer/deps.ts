// The components that the viewer's tools use.

import type { Api } from "../api/api.ts";
import type { OpenMaterial } from "../live/open_material.ts";
import type { State, Store } from "../live/store.ts";
import type { Notices } from "../panels/notices.ts";
import type { Overlays } from "../panels/overlays.ts";
import type { NodeHealth } from "../pixels/replicas.ts";
import type { ViewerLayout } from "./viewer_layout.ts";

export interface ViewerDeps {
  store: Store<State>;
  api: Api;
  health: NodeHealth;
  open: OpenMaterial;
  layout: ViewerLayout;
  notices: Notices;
  overlays: Overlays;
}
