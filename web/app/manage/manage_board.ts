// The Manage section: `/manage/PART` and `/manage/PART/ID`. Each user sees the parts that they may use.

import type { Me } from "../api/generated.ts";
import { problemText } from "../api/problem.ts";
import type { BoardDeps } from "../boards/deps.ts";
import { type Child, h, renderIfChanged, setCurrent } from "../dom.ts";
import { refreshIdentity } from "../live/identity.ts";
import { poll } from "../live/poll.ts";
import { decodeSegment } from "../router.ts";
import { actionButton } from "../tables/action.ts";
import { accountPart } from "./account.ts";
import { alertsPart } from "./alerts.ts";
import { auditPart } from "./audit.ts";
import { backupPart } from "./backup.ts";
import { coordinatorsPart } from "./coordinators.ts";
import type { Context } from "./layout.ts";
import { nodesPart } from "./nodes.ts";
import { grantsPart } from "./grants.ts";
import { spaceDetails, spacesPart } from "./spaces.ts";
import { teamDetails, teamsPart } from "./teams.ts";
import { userDetails } from "./user_details.ts";
import { usersPart } from "./users.ts";

const REPEAT_EVERY_MS = 2_000;

interface Part {
  path: string;
  title: string;
  allowed: (me: Me) => boolean;
  show: (context: Context) => Child[];
  details?: (context: Context, id: string) => Promise<Child[]>;
}

const administrators = (me: Me): boolean => me.administrator === true;
const users = (me: Me): boolean => me.user !== undefined || administrators(me);

const PARTS: Part[] = [
  { path: "account", title: "My account", allowed: (me) => me.role !== "everybody", show: accountPart },
  { path: "users", title: "Users", allowed: administrators, show: usersPart, details: userDetails },
  { path: "teams", title: "Teams", allowed: users, show: teamsPart, details: teamDetails },
  { path: "spaces", title: "Spaces", allowed: () => true, show: spacesPart, details: spaceDetails },
  { path: "shares", title: "Grants", allowed: () => true, show: grantsPart },
  { path: "alerts", title: "Alerts", allowed: administrators, show: alertsPart },
  { path: "nodes", title: "Nodes", allowed: administrators, show: nodesPart },
  { path: "coordinators", title: "Coordinators", allowed: administrators, show: coordinatorsPart },
  { path: "audit", title: "Audit trail", allowed: administrators, show: auditPart },
  { path: "backup", title: "Backup and recovery", allowed: administrators, show: backupPart },
];

export class ManageBoard {
  private readonly links = h("nav", { class: "parts", "aria-label": "Manage" });
  private readonly content = h("div", { class: "board manage", tabindex: -1 });
  readonly element = h("div", { class: "board-column" }, h("h1", { class: "screen-reader-only" }, "Manage"), this.links, this.content);
  private tasks: (() => Promise<void>)[] = [];
  private latestLoad = 0;

  constructor(private readonly deps: BoardDeps) {
    let shown = "";
    deps.store.watch(["route", "me"], ({ route, me }) => {
      const key = JSON.stringify([route, me?.role, me?.administrator]);
      if (key === shown) return;
      shown = key;
      this.content.replaceChildren(h("p", { class: "muted" }, "Loading …"));
      void this.load();
    });
    poll(async () => void (await Promise.allSettled(this.tasks.map((task) => task()))), () => REPEAT_EVERY_MS);
  }

  private async load(): Promise<void> {
    const load = (this.latestLoad += 1);
    const tasks: typeof this.tasks = [];
    this.tasks = tasks;
    const { api, store, navigate, notices } = this.deps;
    if (store.state.route.board !== "manage" || store.state.me === undefined) return;
    // These buttons would act on outdated values.
    for (const button of this.content.querySelectorAll("button")) button.ariaDisabled = "true";
    const reload = (): void => void this.load();
    let children: Child[];
    try {
      // The last action may have changed the user's own roles.
      const me = await refreshIdentity(api, store);
      if (load !== this.latestLoad) return;
      const notify = (text: string): void => notices.show(text);
      children = await this.build({ api, me, navigate, reload, notify, repeat: (task) => tasks.push(task) });
    } catch (thrown) {
      children = [h("p", { role: "alert" }, `${problemText(thrown)} `, actionButton(["Try again", reload]))];
    }
    if (load === this.latestLoad) this.replaceContent(children);
  }

  private async build(context: Context): Promise<Child[]> {
    const [path, id] = this.deps.store.state.route.item?.split("/") ?? [];
    const parts = PARTS.filter(({ allowed }) => allowed(context.me));
    const part = path ? parts.find((candidate) => candidate.path === path) : parts[0];
    renderIfChanged(this.links, parts, () => parts.map(({ path, title }) => h("a", { href: `/manage/${path}` }, title)));
    [...this.links.children].forEach((link, index) => setCurrent(link, parts[index] === part));
    if (!part) return [h("p", {}, "This page does not exist, or is only for administrators. Choose one above.")];
    return id && part.details ? part.details(context, decodeSegment(id)) : part.show(context);
  }

  /** Keeps the focus on the button with the same label. */
  private replaceContent(children: Child[]): void {
    const { content } = this;
    const focused = content.contains(document.activeElement) ? document.activeElement?.textContent : undefined;
    content.replaceChildren(h("div", { class: "manage-sections" }, ...children));
    if (focused === undefined) return;
    ([...content.querySelectorAll("button")].find((button) => button.textContent === focused) ?? content).focus();
  }
}
