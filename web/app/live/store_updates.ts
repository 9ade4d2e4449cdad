// Keeps the store up to date through events and polling.

import type { Api } from "../api/api.ts";
import { asProblem } from "../api/problem.ts";
import { isRestarting } from "../api/session.ts";
import { linkPath, token } from "../api/credential_storage.ts";
import type { Cluster, Page, StorageNode } from "../api/types.ts";
import { ownServer, withBase } from "../base_path.ts";
import type { Batches } from "./batches.ts";
import { type ClusterEvent, subscribeToEvents } from "./events.ts";
import { isAdministrator, refreshIdentity } from "./identity.ts";
import type { OpenMaterial } from "./open_material.ts";
import { poll } from "./poll.ts";
import type { Runs } from "./runs.ts";
import type { Searches } from "./live_search_registry.ts";
import { EMPTY, type State, type Store } from "./store.ts";

const CLUSTER_EVERY_MS = 1_500;
const IDENTITY_EVERY_MS = 15_000;
const PROBE_TIMEOUT_MS = 2_000;
/** Changes to teams have no events, so lists are also polled while the event stream is up. */
const LIVE_LIST_EVERY_MS = 30_000;
const LIST_EVERY_MS = 5_000;

export function startFeeds(api: Api, store: Store<State>, runs: Runs, batches: Batches, open: OpenMaterial, searches: Searches): void {
  const limitedAccess = linkPath()?.startsWith("/view/") ? "slide" : "upload";
  const reportError = (thrown: unknown): void => {
    const problem = asProblem(thrown, api.server);
    if (isRestarting()) return;
    if (problem.needsLogin && token() === undefined) store.patch({ access: "none", offline: undefined });
    // A 403 is expected with a token for a single material, or for uploads.
    else if (problem.status === 403 && !problem.needsLogin) store.patch({ access: limitedAccess, offline: undefined });
    else store.patch({ offline: problem });
  };

  // The cluster poll waits for this, because what it fetches depends on the user's role.
  let identified = Promise.resolve();
  poll(
    () => (identified = refreshIdentity(api, store).then(() => undefined, reportError)),
    () => (store.state.me || store.state.access !== "full" ? IDENTITY_EVERY_MS : CLUSTER_EVERY_MS),
  );

  const list = poll(
    async () => searches.refresh("soon"),
    () => (store.state.live ? LIVE_LIST_EVERY_MS : LIST_EVERY_MS),
  );

  poll(
    async () => {
      try {
        await identified;
        const [cluster, nodes] = await Promise.all([
          api.get<Cluster>("/v1/cluster"),
          isAdministrator() ? api.get<Page<StorageNode>>("/v1/nodes?limit=1000") : undefined,
        ]);
        api.setCoordinators(cluster.coordinators.map((coordinator) => coordinator.url));
        // Replica liveness follows the nodes. It is not part of the cluster state, so it has no events.
        if (store.state.cluster && cluster.nodes_up !== store.state.cluster.nodes_up) list.now();
        store.patch({ cluster, nodes: nodes?.items ?? EMPTY.nodes, access: "full", offline: undefined });
        store.patch({ originDown: api.server !== ownServer() && !(await originResponds()) });
      } catch (thrown) {
        reportError(thrown);
      }
    },
    () => CLUSTER_EVERY_MS,
  );

  const refreshAll = (): void => {
    list.now();
    store.patch({ noteEvents: store.state.noteEvents + 1 });
    runs.refreshNow();
    batches.refreshNow();
  };
  const onEvent = (event: ClusterEvent): void => {
    if (event.kind === "run") runs.applyEvent(event.data);
    else if (event.kind === "batch") batches.applyEvent(event.data);
    else if (event.kind === "material") searches.applyChange(event.data);
    else if (event.kind === "material_deleted") searches.applyDeletion(event.data);
    else if (event.kind === "case") searches.refresh("soon");
    else if (event.kind === "missed") refreshAll();
    if (event.kind === "notes") store.patch({ noteEvents: store.state.noteEvents + 1 });
    if (event.kind === "notes" || (event.kind === "annotations" && store.state.materials?.some(({ id }) => id === event.data))) searches.refresh("soon");
    // The address names the compared slides too.
    if (event.kind === "missed" || (event.kind === "annotations" && location.href.includes(event.data))) {
      store.patch({ annotationEvents: store.state.annotationEvents + 1 });
    }
    const changed = event.kind === "material" ? event.data.id : event.kind === "material_deleted" && event.data;
    if (changed === store.state.openId) open.refreshNow();
  };
  // Refresh to catch changes from before the stream opened or after it closed.
  const onLiveChange = (live: boolean): void => {
    if (live === store.state.live) return;
    store.patch({ live });
    refreshAll();
  };
  subscribeToEvents(api, { onEvent, onLiveChange });
}

function originResponds(): Promise<boolean> {
  return fetch(withBase("/healthz"), { signal: AbortSignal.timeout(PROBE_TIMEOUT_MS) }).then(({ ok }) => ok, () => false);
}
