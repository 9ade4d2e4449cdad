// Entry point.

import { GuestPage } from "./frame/guest_page.tsx";
import "./style/all.css";
import { render } from "preact";
import { followLinks } from "./account/dialog.tsx";
import { linkPath } from "./api/credential_storage.ts";
import { leaveLink } from "./api/session.ts";
import { pagePath } from "./base_path.ts";
import { reportFailover } from "./frame/failover_notices.ts";
import { Frame } from "./frame/frame.tsx";
import { registerServiceWorker } from "./live/service_worker_registration.ts";
import { startFeeds } from "./live/store_updates.ts";
import { accountLink, api, batches, isGuest, openMaterial, runs, searches, store, visit } from "./services.ts";
import { startAtOwnSlides } from "./slide_list/start.ts";
import { keepDrafts } from "./ui/drafts.ts";
import { followAddress } from "./visits/address.ts";
import { keepVisit } from "./visits/upkeep.ts";
import { VisitPage } from "./frame/visit_page.tsx";

keepDrafts();
if (visit) {
  followAddress(visit);
  keepVisit(visit);
  render(<VisitPage visit={visit} />, document.body);
} else render(isGuest ? <GuestPage /> : <Frame />, document.body);
if (!isGuest) {
  startFeeds(api, store, runs, batches, openMaterial, searches);
  registerServiceWorker(store);
  reportFailover();
  startAtOwnSlides();
  followLinks(accountLink);
  // A link to one slide gives access to nothing else.
  store.watch(["access", "route"], ({ access }) => access === "slide" && pagePath() !== linkPath() && leaveLink());
}
