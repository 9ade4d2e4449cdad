// The whole page: the top bar, and the screen that the address names.

import { useLayoutEffect, useMemo, useState } from "preact/hooks";
import { IdleLogout } from "../account/idle_logout.tsx";
import { LoginCard } from "../account/login_card.tsx";
import { Administration } from "../administration/administration.tsx";
import { consulted } from "../api/consultation.ts";
import { isRestarting } from "../api/session.ts";
import { GuestSidebar } from "../cases/guest_sidebar.tsx";
import { Sidebar } from "../cases/sidebar.tsx";
import { Library } from "../cases/library.tsx";
import { SharedFolders } from "../spaces/shared_folders.tsx";
import { dotted } from "../format.ts";
import { isAdministrator } from "../live/identity.ts";
import type { Board } from "../router.ts";
import { RunsBoard } from "../runs/runs_board.tsx";
import { isGuest, store, visit } from "../services.ts";
import { Button, type Child, classes, MessageCard, NavLinks } from "../ui/controls.tsx";
import { useListener } from "../ui/hooks.ts";
import { Notices } from "../ui/notices.tsx";
import { fileName, namesHidden, toggleNames } from "../ui/privacy.ts";
import { DropZone } from "../upload/file_selection.tsx";
import { UploadSummary } from "../upload/summary.tsx";
import { Details } from "../viewer/details/details.tsx";
import { SlideMessage } from "../viewer/slide_message.tsx";
import { Viewer } from "../viewer/viewer.tsx";
import type { ViewerLayout } from "../viewer/panes/viewer_layout.ts";
import { onDemand } from "../ui/on_demand.tsx";
import { useEntrance, VisitOffer } from "../visits/entrance.tsx";
import { VisitGallery, VisitSidebar, visitTitle } from "../visits/gallery.tsx";
import { ConnectionBanner } from "./connection_banner.tsx";
import { createShortcuts } from "./shortcut_definitions.ts";
import { runShortcut } from "./shortcut_listener.ts";
import { showShortcuts } from "./shortcuts_dialog.tsx";
import { closeDrawers, isSideShown } from "../sidebars.ts";
import { TopBar } from "./top_bar.tsx";

const BatchesBoard = onDemand(async () => (await import("../batches/batches_board.tsx")).BatchesBoard);
const PipelinesBoard = onDemand(async () => (await import("../runs/pipelines/pipelines_board.tsx")).PipelinesBoard);
const SchedulesBoard = onDemand(async () => (await import("../runs/schedules/schedules_board.tsx")).SchedulesBoard);
const TITLES: Record<Board, string> = { spaces: "Spaces", runs: "Runs", batches: "Batches", pipelines: "Pipelines", schedules: "Schedules", manage: "Manage" };
const SCREENS: Record<Board, (props: object) => Child> = { spaces: SharedFolders, runs: RunsBoard, batches: BatchesBoard, pipelines: PipelinesBoard, schedules: SchedulesBoard, manage: Administration };
const ANALYSES = Object.fromEntries((["runs", "batches", "pipelines", "schedules"] as const).map((board) => [`/${board}`, TITLES[board]]));

export function Frame(): Child {
  const { access, route, openId, material, problem } = store.state;
  const [layout, setLayout] = useState<ViewerLayout>();
  const shortcuts = useMemo(() => (layout ? createShortcuts(layout) : []), [layout]);
  useListener("keydown", (event) => access !== "none" && runShortcut(shortcuts, event));
  const entrance = useEntrance();
  const board = access === "none" || visit ? undefined : route.board;
  const title = dotted(board ? TITLES[board] : material ? fileName(material) : visit && visitTitle(visit), "Microtome");
  useLayoutEffect(() => void (isRestarting() || (document.title = title)), [title]);
  const isViewing = access !== "none" && openId !== undefined;
  const has = { list: isViewing && (isGuest || access !== "slide"), side: isViewing && (isAdministrator() || problem?.retryable !== false) };
  const [list, side] = [has.list && isSideShown("list"), has.side && isSideShown("side")];
  const messages = <Notices><UploadSummary /></Notices>;
  const gallery = visit && !isViewing && <VisitGallery visit={visit} />;
  return (
    <div class={classes({ frame: true, "no-list": !list, "no-side": !side })}>
      <TopBar has={has} help={() => showShortcuts(shortcuts)} />
      <ConnectionBanner />
      <IdleLogout />
      {has.list && (visit ? <VisitSidebar visit={visit} /> : consulted.value ? <GuestSidebar of={consulted.value} /> : <Sidebar />)}
      <main class="stage" aria-label="Viewer" onPointerDown={closeDrawers}>
        <Viewer layout={layout} onReady={setLayout} />
        {entrance.isPending ? null : access === "none" ? <div class="stage-message"><LoginCard /></div> : isViewing ? <SlideMessage key={openId} /> : !board && !visit && <Library />}
        {!board && !gallery && messages}
      </main>
      {has.side && layout && <Details layout={layout} />}
      {board && <main class={classes({ "boards board-column": true, "may-visit": entrance.isPending || entrance.offer })}>{entrance.offer && <VisitOffer link={entrance.offer} />}<Screen board={board} />{messages}</main>}
      {gallery && <main class="boards board-column">{gallery}{messages}</main>}
      {!visit && <DropZone />}
    </div>
  );
}

function Screen({ board }: { board: Board }): Child {
  const Content = SCREENS[board];
  // Paths, logs and the audit log can have a name anywhere. A space numbers its slides instead.
  if (namesHidden.value && !(board === "spaces" && store.state.route.item)) return <MessageCard icon="hidden" title="Names are hidden" kind="empty"><Button onClick={toggleNames}>Show names and this page</Button></MessageCard>;
  return <>{`/${board}` in ANALYSES && <NavLinks label="Analyses" links={ANALYSES} current={`/${board}`} />}<Content /></>;
}
