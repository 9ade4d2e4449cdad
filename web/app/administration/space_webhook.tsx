// Sets and removes the webhook of a space.

import type { PatchSpace, WebhookAddress, WebhookSecret } from "../api/generated.ts";
import { Problem } from "../api/problem.ts";
import { api } from "../services.ts";
import { confirm, openForm, showSecret } from "../ui/dialog.tsx";
import { text } from "../ui/dialog_fields.tsx";

/** `path` is that of the space in the API. */
export async function setWebhook(path: string): Promise<void> {
  const url = await openForm({
    title: "Set the webhook",
    text: ["It is told the id of each file that is stored, unreadable or removed."],
    fields: { url: text("URL", { type: "url", hint: "The servers' settings must allow this address" }) },
    action: "Save",
    send: async ({ url }) => {
      await api.patch(path, { webhook: url } satisfies PatchSpace);
      return url;
    },
  });
  if (url === undefined) return;
  try {
    const { secret } = await api.post<WebhookSecret>("/v1/webhook-secrets", { url } satisfies WebhookAddress);
    await showSecret("The webhook's secret", secret, "The recipient verifies the messages with it.");
  } catch (thrown) {
    // A cluster without a secret signs nothing.
    if (!(thrown instanceof Problem && thrown.code === "conflict")) throw thrown;
  }
}

export function removeWebhook(path: string): Promise<unknown> {
  const remove = () => api.patch(path, { webhook: null } satisfies PatchSpace);
  return confirm("Remove the webhook?", "Messages that still wait are dropped.", "Remove", remove);
}
