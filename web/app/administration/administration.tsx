// The Manage section: `/manage/PART` and `/manage/PART/ID`. Each user sees the parts that they may use.

import type { Me } from "../api/generated.ts";
import { refreshColleagues } from "../people/colleagues.ts";
import { refreshIdentity } from "../live/identity.ts";
import { decodeSegment } from "../router.ts";
import { api, store } from "../services.ts";
import { Pending } from "../ui/actions.tsx";
import { type Child, NavLinks } from "../ui/controls.tsx";
import { useLive } from "../ui/hooks.ts";
import { AccountPart } from "./account.tsx";
import { AuditPart } from "./audit.tsx";
import { BackupPart } from "./backup.tsx";
import { CoordinatorsPart } from "./coordinators.tsx";
import { GrantsPart } from "./grants.tsx";
import { NodesPart } from "./nodes.tsx";
import { Overview } from "./overview.tsx";
import { SpaceDetails, SpacesPart } from "./spaces.tsx";
import { TeamDetails, TeamsPart } from "./teams.tsx";
import { UserDetails } from "./user_details.tsx";
import { UsersPart } from "./users.tsx";

interface Part {
  title: string;
  /** By default, administrators. */
  allowed?: (me: Me) => unknown;
  List: (props: { me: Me }) => Child;
  Item?: (props: { me: Me; id: string }) => Child;
}

const PARTS: Record<string, Part> = {
  overview: { title: "Overview", List: Overview },
  account: { title: "My account", allowed: (me) => me.role !== "everybody", List: AccountPart },
  users: { title: "Users", List: UsersPart, Item: UserDetails },
  teams: { title: "Teams", allowed: (me) => me.user ?? me.administrator, List: TeamsPart, Item: TeamDetails },
  spaces: { title: "Spaces", allowed: () => true, List: SpacesPart, Item: SpaceDetails },
  shares: { title: "Grants", allowed: () => true, List: GrantsPart },
  nodes: { title: "Nodes", List: NodesPart },
  coordinators: { title: "Coordinators", List: CoordinatorsPart },
  audit: { title: "Audit log", List: AuditPart },
  backup: { title: "Backup and recovery", List: BackupPart },
};

export function Administration(): Child {
  const { me, route: { item = "" } } = store.state;
  // An action may change the user's own roles and colleagues.
  const identity = useLive(() => refreshIdentity(api, store).then(refreshColleagues), [item]);
  if (!me) return <Pending of={identity} />;
  // Messages about alerts link to /manage/alerts.
  const [wanted, id] = item.replace(/^alerts/, "overview").split("/");
  const parts = Object.entries(PARTS).filter(([, { allowed }]) => (allowed ? allowed(me) : me.administrator));
  const [path, part] = parts.find(([path]) => !wanted || path === wanted) ?? [];
  return (
    <div class="board-column">
      <h1 class="screen-reader-only">Manage</h1>
      <NavLinks label="Manage" links={Object.fromEntries(parts.map(([path, { title }]) => [`/manage/${path}`, title]))} current={`/manage/${path}`} />
      <div key={item} class="board manage" tabindex={-1}>
        <div class="manage-sections">
          {id && part?.Item ? <part.Item me={me} id={decodeSegment(id)} /> : part ? <part.List me={me} /> : <p>This page does not exist, or is only for administrators. Choose one above.</p>}
        </div>
      </div>
    </div>
  );
}
