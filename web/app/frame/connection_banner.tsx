// Says when the server in the address bar has stopped responding or the cluster has no majority, and how to go on.

import { store } from "../services.ts";
import { type Child, FreshLink } from "../ui/controls.tsx";
import { workingLink } from "../viewer/share/working_link.ts";

export function ConnectionBanner(): Child {
  const { offline, originDown, slide } = store.state;
  if (offline?.code === "no_leader") {
    return (
      <p class="connection-banner" role="alert">
        The cluster has no majority: more than half of its coordinators must run and reach each other. The page reconnects automatically.
      </p>
    );
  }
  const isCutOff = offline !== undefined && [0, 502, 504].includes(offline.status);
  const link = <FreshLink address={workingLink}>Open this view on another server</FreshLink>;
  const remedy = isCutOff
    ? `${slide ? "Parts of the slide that cannot be loaded are hatched. " : ""}Do not reload: the page reconnects automatically. If this lasts, ask for a link to another server.`
    : <>You can go on working, but links to this address and reloading will fail. {link} (you may have to log in there).</>;
  return (isCutOff || originDown) && <p class="connection-banner" role="alert">The server at {location.host} is not responding. {remedy}</p>;
}
