// The page's state and its connections to the cluster. Each exists once.

import { takeLinkFromUrl } from "./api/account_requests.ts";
import { Api } from "./api/api.ts";
import { consultationKey } from "./api/consultation.ts";
import { takeTokenFromUrl } from "./api/credential_storage.ts";
import { MaterialTokens } from "./api/material_tokens.ts";
import { nodeWays } from "./api/node_ways.ts";
import { returnFromProvider } from "./api/provider_login.ts";
import { keepLoggedIn } from "./api/session.ts";
import { findVisit } from "./api/visit.ts";
import { ownServer, pagePath } from "./base_path.ts";
import { Batches } from "./live/batches.ts";
import { Downloads } from "./live/downloads.ts";
import { Searches } from "./live/live_search_registry.ts";
import { MaterialNames } from "./live/material_names.ts";
import { OpenCase } from "./live/open_case.ts";
import { OpenMaterial } from "./live/open_material.ts";
import { PackageAssets } from "./live/package_assets.ts";
import { Pipelines } from "./live/pipelines.ts";
import { Runs } from "./live/runs.ts";
import { EMPTY, type State, Store } from "./live/store.ts";
import { NodeHealth } from "./pixels/replicas.ts";
import { startRouter } from "./router.ts";
import { imageInAddress } from "./view_address.ts";

export const loginFailure = await returnFromProvider();
export const visit = findVisit();
/** A guest has slides, but no records of them, and no login is used to read them. */
export const isGuest = visit !== undefined || consultationKey() !== undefined || pagePath() === "/consult";
takeTokenFromUrl();
export const accountLink = takeLinkFromUrl();
export const store = new Store<State>({ ...EMPTY, ...(isGuest && { access: "slide" }) });
export const api = new Api(ownServer());
nodeWays.coordinator = () => api.server;
await keepLoggedIn(api);

export const health = new NodeHealth();
export const tokens = new MaterialTokens(api);
export const searches = new Searches(api, store);
export const openCase = new OpenCase(store, searches);
export const openMaterial = new OpenMaterial(api, store, health, tokens, isGuest);
export const runs = new Runs(api, store);
export const batches = new Batches(api, store);
export const pipelines = new Pipelines(api, store);
export const names = new MaterialNames(api, store);
export const downloads = new Downloads(api, tokens, health);
export const packageAssets = new PackageAssets(api);

export const { navigate } = startRouter((route) => {
  store.patch({ route });
  if (route.material === store.state.openId) return;
  if (route.material === undefined) openMaterial.close();
  else openMaterial.open(route.material, imageInAddress());
});
