// Entry point: creates and connects the components.

import "./style/theme.css";
import "./style/page_layout.css";
import "./style/slide_sidebar.css";
import "./style/viewer.css";
import "./style/legend.css";
import "./style/right_panels.css";
import "./style/upload.css";
import "./style/board.css";
import "./style/board_cards.css";
import "./style/run_details.css";
import "./style/form.css";
import "./style/account_dialog.css";
import "./style/table.css";
import "./style/manage.css";
import "./style/library.css";
import { type Route, startRouter, parseRoute } from "./router.ts";
import { Api } from "./api/api.ts";
import { takeLinkFromUrl } from "./api/account_requests.ts";
import { MaterialTokens } from "./api/material_tokens.ts";
import { keepLoggedIn, leaveLink } from "./api/session.ts";
import { linkPath, takeTokenFromUrl } from "./api/credential_storage.ts";
import { Boards } from "./boards/section_switcher.ts";
import { type Preset, SubmitDialog } from "./forms/new_analysis_dialog.ts";
import { createFrame } from "./page_layout.ts";
import type { LibraryDeps } from "./library/deps.ts";
import { restore } from "./library/file_actions.ts";
import { Library } from "./library/library.ts";
import { prepareNextSlide } from "./library/next_slide.ts";
import { Sidebar } from "./library/sidebar.ts";
import { Batches } from "./live/batches.ts";
import { Downloads } from "./live/downloads.ts";
import { startFeeds } from "./live/store_updates.ts";
import { isAdministrator } from "./live/identity.ts";
import { PackageAssets } from "./live/package_assets.ts";
import { MaterialNames } from "./live/material_names.ts";
import { OpenCase } from "./live/open_case.ts";
import { OpenMaterial } from "./live/open_material.ts";
import { Pipelines } from "./live/pipelines.ts";
import { Runs } from "./live/runs.ts";
import { Searches } from "./live/live_search_registry.ts";
import { registerServiceWorker } from "./live/service_worker_registration.ts";
import { EMPTY, Store } from "./live/store.ts";
import { followLinks } from "./panels/account_dialog.ts";
import { createAlertsLink } from "./panels/alerts_link.ts";
import { createArchivedView } from "./panels/archived_view.ts";
import { createClusterBar } from "./panels/cluster_bar.ts";
import { createConnectionBanner, workingLink } from "./panels/connection_banner.ts";
import { createHelp } from "./panels/shortcuts_dialog.ts";
import { createNodesPanel } from "./panels/nodes_panel.ts";
import { Notices } from "./panels/notices.ts";
import { Overlays } from "./panels/overlays.ts";
import { createProblemCard } from "./panels/problem_card.ts";
import { createRunsPanel } from "./panels/runs_panel.ts";
import { createSlidePanel } from "./panels/slide_panel.ts";
import { Thumbnails } from "./panels/thumbnails.ts";
import { createUploadsPanel } from "./panels/uploads_panel.ts";
import { NodeHealth } from "./pixels/replicas.ts";
import { createShortcuts } from "./shortcut_definitions.ts";
import { createChooser, createDropZone } from "./upload/file_selection.ts";
import { UploadSummary } from "./upload/summary.ts";
import { Uploads } from "./upload/upload_queue.ts";
import { listenForShortcuts } from "./viewer/shortcut_listener.ts";
import { imageInAddress } from "./viewer/url_fragment.ts";
import { ViewerLayout } from "./viewer/viewer_layout.ts";
import { connectViewer } from "./viewer_controller.ts";

takeTokenFromUrl();
const link = takeLinkFromUrl();
const store = new Store({ ...EMPTY });
const api = new Api(location.origin);
await keepLoggedIn(api);
const health = new NodeHealth();
const notices = new Notices();
const tokens = new MaterialTokens(api);
const thumbnails = new Thumbnails(api, health, tokens);
const labels = new Thumbnails(api, health, tokens, "label");
const searches = new Searches(api, store);
const openCase = new OpenCase(store, searches);
const open = new OpenMaterial(api, store, health, tokens);
const runs = new Runs(api, store);
const batches = new Batches(api, store);
const pipelines = new Pipelines(api, store);
const names = new MaterialNames(api, store);
const downloads = new Downloads(api, tokens, health);
const packageAssets = new PackageAssets(api);

const show = (route: Route): void => {
  store.patch({ route });
  if (route.material === store.state.openId) return; // Only the position changed.
  if (route.material === undefined) open.close();
  else open.open(route.material, imageInAddress());
};
const { navigate } = startRouter(show);

const copyLink = async (): Promise<void> => {
  try {
    await navigator.clipboard.writeText(workingLink(api, store));
    notices.show("Link copied.");
  } catch {
    notices.show(`Could not copy the link. Copy it from here: ${workingLink(api, store)}`);
  }
};

let chosenCase: string | undefined;
const chooser = createChooser((files) => upload(files, chosenCase));
const choose = (caseId?: string): void => {
  chosenCase = caseId;
  chooser.click();
};
const libraryDeps: LibraryDeps = { api, store, searches, openCase, thumbnails, labels, notices, navigate, choose };
prepareNextSlide(libraryDeps, open);
const summary = new UploadSummary(libraryDeps);
const uploads = new Uploads(api, store, {
  show: (material) => navigate(`/view/${material}`),
  arrived: (material, name, key) => {
    notices.hide(key);
    void summary.add(material, name);
  },
  warn: (text, key, restart) => notices.show(text, "warn", key, restart && { label: "Start again", run: restart }),
});
const isInstalling = (): boolean => store.state.route.board === "pipelines" && isAdministrator();
const upload = (files: File[], caseId?: string): void => uploads.add(files, caseId === undefined ? undefined : { case: caseId });
const send = (files: File[], caseId = store.state.route.case): void => (isInstalling() ? pipelines.install(files) : upload(files, caseId));

const dialog = new SubmitDialog({
  api,
  store,
  runs,
  batches,
  pipelines,
  // Stay on the slide, where the results will appear.
  onSubmitted: (text, address) => {
    if (store.state.route.board !== undefined) navigate(address);
    else notices.show(text, "plain", address, { label: "View", run: () => navigate(address) });
  },
});
/** The input defaults to the open slide. */
const submit = (preset: Preset = {}): void => {
  const { openId } = store.state;
  dialog.open({ ...(openId !== undefined && { inputs: [openId] }), ...preset });
};

const boards = new Boards({
  api,
  store,
  runs,
  batches,
  pipelines,
  names,
  downloads,
  packageAssets,
  notices,
  navigate,
  submit,
  upload: (files, folder) => uploads.add(files, folder),
  showOnSlide: (run) => {
    overlays.showOnceOpen(run);
    navigate(`/view/${run.inputs[0]}`);
  },
});
const list = new Sidebar(libraryDeps);
const library = new Library(libraryDeps);
const uploadsPanel = createUploadsPanel(store, uploads, choose);
store.watch(["openId"], ({ openId }) => (openId === undefined ? library.bar.append(uploadsPanel) : list.element.prepend(uploadsPanel)));
const frame = createFrame({
  cluster: createClusterBar(store, createAlertsLink(api, store)),
  banner: createConnectionBanner(api, store),
  links: boards.links,
  list: list.element,
  boards: boards.element,
  help: () => help.showModal(),
});
const layout = new ViewerLayout(frame.stage, () => void copyLink());
const overlays = new Overlays({ store, viewer: layout.viewer, downloads, notices });
frame.stage.append(overlays.element, library.element, createArchivedView(api, store), createProblemCard(store, open, downloads, (id) => restore(libraryDeps, id)));
frame.side.append(
  createSlidePanel(store, open),
  createRunsPanel({ store, runs, overlays, notices, startOther: () => submit() }),
  createNodesPanel(store, health),
);
store.watch(["access", "route", "openId", "problem", "me"], ({ access, openId, problem }) => {
  document.body.dataset["access"] = access;
  frame.setEmpty("list", access === "slide" || openId === undefined);
  frame.setEmpty("side", !isAdministrator() && (openId === undefined || problem?.retryable === false));
  // A link to one slide gives access to nothing else.
  if (access === "slide" && location.pathname !== linkPath()) leaveLink();
});
// A cut file can open and still lack tiles.
store.watch(["slide"], ({ slide, material }) => {
  if (slide && material?.content?.kind === "unreadable") notices.show(material.content.reason, "warn");
});
// Move the notices to the visible area.
store.watch(["route"], ({ route }) =>
  (route.board === undefined ? frame.stage : boards.element).append(notices.element),
);

connectViewer({ store, api, health, open, layout, notices, overlays });
const shortcuts = createShortcuts({
  store,
  layout,
  list,
  overlays,
  navigate,
  submit: () => submit(),
  searchBoard: () => boards.focusSearch() || library.focusSearch(),
  choose: () => choose(store.state.route.case),
  copyLink: () => void copyLink(),
  toggle: frame.toggle,
  help: () => help.showModal(),
});
const help = createHelp(shortcuts);
const dropLabel = (): string => (isInstalling() ? "Drop to install" : "Drop to upload");
document.body.append(
  help,
  dialog.element,
  chooser,
  createDropZone(send, (text) => notices.show(text, "warn"), dropLabel),
);
listenForShortcuts(shortcuts);

startFeeds(api, store, runs, batches, open, searches);
registerServiceWorker(store);
show(parseRoute(location.pathname) ?? {});
followLinks(link);
