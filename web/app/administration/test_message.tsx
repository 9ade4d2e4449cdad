// Sends a test message to each recipient of alerts, and shows how that went.

import type { Evidence } from "../api/generated.ts";
import { api } from "../services.ts";
import type { Action } from "../ui/actions.tsx";
import { Chip } from "../ui/controls.tsx";
import { showMessage } from "../ui/dialog.tsx";

const TITLE = "Send a test message";

export const TEST_MESSAGE: Action = [TITLE, sendTestMessages];

async function sendTestMessages(): Promise<void> {
  // A silent recipient outlasts the usual timeout, after which the next coordinator would send everything again.
  const response = new Response(await api.postFile("/v1/alerts/test", new Blob()));
  const results = (await response.json()) as Evidence[];
  const lines = results.map(({ state, summary }) => (
    <p>
      {state === "good" ? <Chip tone="good" text="Good" /> : <Chip tone="bad" text="Failed" />} {summary}
    </p>
  ));
  await showMessage(TITLE, ...(lines.length > 0 ? lines : ["No recipient is set up, so nothing was sent."]));
}
