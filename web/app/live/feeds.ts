// Keeps the store up to date through events and polling.

import type { Api } from "../api/api.ts";
import { asProblem } from "../api/problem.ts";
import { isRestarting } from "../api/session.ts";
import { linkPath, token } from "../api/token.ts";
import type { Cluster, Material, Page, StorageNode } from "../api/types.ts";
import type { Batches } from "./batches.ts";
import { type ClusterEvent, subscribeToEvents } from "./events.ts";
import { isAdministrator, refreshIdentity } from "./identity.ts";
import type { OpenMaterial } from "./open_material.ts";
import { poll } from "./poll.ts";
import type { Runs } from "./runs.ts";
import { SyncedList } from "./synced_list.ts";
import { EMPTY, type State, type Store } from "./store.ts";

const CLUSTER_EVERY_MS = 1_500;
const IDENTITY_EVERY_MS = 15_000;
const PROBE_TIMEOUT_MS = 2_000;
/** While events are streaming, polling only catches missed changes. */
const LIVE_LIST_EVERY_MS = 30_000;
/** A long list is fetched less often. */
const LIST_EVERY_MS = 1_500;
const LONG_LIST_EVERY_MS = 6_000;
const LONG_LIST = 200;
/** Maximum number of materials listed. There is no server-side search yet. */
const LISTED_MAX = 1_000;

export function startFeeds(api: Api, store: Store<State>, runs: Runs, batches: Batches, open: OpenMaterial): void {
  const limitedAccess = linkPath()?.startsWith("/view/") ? "slide" : "upload";
  const reportError = (thrown: unknown): void => {
    const problem = asProblem(thrown, api.server);
    if (isRestarting()) return;
    if (problem.needsLogin && token() === undefined) store.patch({ access: "none", offline: undefined });
    // A 403 is expected with a token for a single material, or for uploads.
    else if (problem.status === 403 && !problem.needsLogin) store.patch({ access: limitedAccess, offline: undefined });
    else store.patch({ offline: problem });
  };

  // The lists wait for this, because what they show depends on the user's role.
  let identified = Promise.resolve();
  poll(
    () => (identified = refreshIdentity(api, store).then(() => undefined, reportError)),
    () => (store.state.me || store.state.access !== "full" ? IDENTITY_EVERY_MS : CLUSTER_EVERY_MS),
  );

  const materials = new SyncedList<Material>((items) => store.patch({ materials: items }));
  const list = poll(
    async () => {
      try {
        await materials.refresh(async () => {
          const page = await api.get<Page<Material>>(`/v1/materials?limit=${LISTED_MAX}`);
          await identified;
          store.patch({ materialsTruncated: page.next_cursor !== undefined });
          return { items: page.items, whole: true };
        });
      } catch (thrown) {
        reportError(thrown);
      }
    },
    () => {
      if (store.state.live) return LIVE_LIST_EVERY_MS;
      return (store.state.materials?.length ?? 0) > LONG_LIST ? LONG_LIST_EVERY_MS : LIST_EVERY_MS;
    },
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
        if (cluster.nodes_up !== store.state.cluster?.nodes_up) list.now();
        store.patch({ cluster, nodes: nodes?.items ?? EMPTY.nodes, access: "full", offline: undefined });
        store.patch({ originDown: api.server !== location.origin && !(await originResponds()) });
      } catch (thrown) {
        reportError(thrown);
      }
    },
    () => CLUSTER_EVERY_MS,
  );

  const refreshAll = (): void => {
    list.now();
    runs.refreshNow();
    batches.refreshNow();
  };
  const onEvent = (event: ClusterEvent): void => {
    if (event.kind === "run") runs.applyEvent(event.data);
    else if (event.kind === "batch") batches.applyEvent(event.data);
    else if (event.kind === "material") materials.put(event.data);
    else if (event.kind === "material_deleted") materials.drop(event.data);
    else refreshAll();
    if (event.kind === "material_deleted" && event.data === store.state.openId) open.refreshNow();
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
  return fetch("/healthz", { signal: AbortSignal.timeout(PROBE_TIMEOUT_MS) }).then(({ ok }) => ok, () => false);
}
