// The bar on top: sections, the cluster's health, questions and the user.

import { useMemo } from "preact/hooks";
import { isFinal } from "../api/analysis_types.ts";
import { linkToken, loadLogin } from "../api/credential_storage.ts";
import type { Alerts } from "../api/generated.ts";
import { leaveLink, logOut } from "../api/session.ts";
import { withBase } from "../base_path.ts";
import { Inbox } from "../cases/inbox.tsx";
import { worklistPath } from "../cases/next_case.ts";
import { plural } from "../format.ts";
import { isAdministrator } from "../live/identity.ts";
import { api, isGuest, store, visit } from "../services.ts";
import { currentWalk } from "../slide_list/walk.ts";
import { Button, type Child, IconButton, NavLinks } from "../ui/controls.tsx";
import { useLoad } from "../ui/hooks.ts";
import type { IconName } from "../ui/icons.tsx";
import { namesHidden, toggleNames } from "../ui/privacy.ts";
import { galleryPath } from "../visits/address.ts";
import { healthSummary } from "./health_summary.ts";
import { isSideShown, showSide, type Side } from "../sidebars.ts";

const ALERTS_EVERY_MS = 10_000;

export function TopBar({ has, help }: { has: Record<Side, boolean>; help: () => void }): Child {
  const { access, me, route: { board } } = store.state;
  const toggle = (side: Side, icon: IconName, label: string): Child => has[side] && <IconButton icon={icon} label={label} aria-pressed={isSideShown(side)} onClick={() => showSide(side)} />;
  const active = store.state.runs?.filter((run) => !isFinal(run.state)).length ?? 0;
  const analyses = <>Analyses{active > 0 && <span class="count" title={`${active} in progress`}>{active}</span>}</>;
  // From a slide, it leads back to the worklist as it was left.
  const slides = store.state.openId ? worklistPath() : "/";
  const links = { [slides]: "Cases", "/spaces": "Spaces", "/runs": analyses, "/manage": "Manage" };
  const ofSlide = currentWalk() ? "/spaces" : slides;
  const current = board ? `/${board}` : ofSlide;
  return (
    <header class="top-bar">
      {toggle("list", "list", "List of slides (L)")}
      <a class="brand" href={visit ? galleryPath(visit) : isGuest ? "/consult" : "/"} aria-label="Microtome"><img class="logo" src={withBase("/favicon.svg")} alt="" width={22} height={22} /><span>Microtome</span></a>
      {access === "full" && <NavLinks kind="sections" label="Sections" links={links} current={current in links ? current : "/runs"} />}
      <div class="cluster">
        {isAdministrator() && <AlertsLink />}
        <Health />
        {me?.user && <Inbox />}
        {(!isGuest || visit?.kind === "reader") && <UserMenu />}
      </div>
      {access !== "none" && <IconButton icon="hidden" label="Hide labels, names and case numbers" keys="Z" class="tool privacy" aria-pressed={namesHidden.value} onClick={toggleNames} />}
      <IconButton icon="help" label="Keyboard shortcuts (?)" onClick={help} />
      {toggle("side", "panel", "Details and analysis (I)")}
    </header>
  );
}

function AlertsLink(): Child {
  const active = useLoad(() => api.get<Alerts>("/v1/alerts"), [], ALERTS_EVERY_MS).value?.items.filter(({ state }) => state === "active") ?? [];
  return active.length > 0 && <a class="chip bad alerts-link" href="/manage/overview">{plural(active.length, "alert")}</a>;
}

/** Other users than administrators are only told about an outage. */
function Health(): Child {
  const { cluster, offline } = store.state;
  const summary = offline ? { tone: "bad", text: "Reconnecting …" } : cluster && isAdministrator() && healthSummary(cluster);
  return (
    <>
      <span class="cluster-name">{cluster?.name}</span>
      {cluster?.auth === "off" && <a class="chip no-login" href="/docs/manual/reference/logins.md#enabling-authentication" target="_blank" title="Everybody who reaches this page sees everything">No login needed</a>}
      {summary && <div class="health" role="status" title={offline?.message ?? summary.text}><span class={`dot ${summary.tone}`} /><span class="health-text">{summary.text}</span></div>}
    </>
  );
}

function UserMenu(): Child {
  // A new login loads the page again.
  const [login, user] = [useMemo(loadLogin, []), store.state.me?.user];
  if (linkToken() !== undefined) return <div class="user-menu"><span class="user-name">Shared link</span><Button onClick={leaveLink}>{login ? "Use my login" : "Log in"}</Button></div>;
  const name = user?.display_name ?? user?.name ?? login?.name ?? "Access token";
  return login && <div class="user-menu"><a class="user-name" href="/manage/account" title={name}>{name}</a><Button onClick={logOut}>Log out</Button></div>;
}
