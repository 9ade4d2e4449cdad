// Creates a share link, with which other programs read the original files.

import type { Api } from "../api/api.ts";
import type { CreateShare, CreatedShare, ShareTarget } from "../api/generated.ts";
import { DAY_S, amount, text } from "./dialog_fields.ts";
import { openForm, showSecret } from "./form_dialog.ts";

export const SHARE_ACTION = "Share the files";

export async function shareFiles(api: Api, target: ShareTarget, name: string): Promise<void> {
  const created = await openForm({
    title: `Share ${name}`,
    text: [
      "The link lets programs such as rclone and Python read the original files without a login, including names and labels.",
      "You can revoke it under Manage, Shares.",
    ],
    fields: { label: text("Purpose", { optional: true }), expires_in_s: amount("Valid for (days)", DAY_S, 7, 3_650) },
    action: "Create the link",
    send: ({ label, expires_in_s }) => api.post<CreatedShare>("/v1/shares", { target, expires_in_s, ...(label ? { label } : {}) } satisfies CreateShare),
  });
  if (created) await showSecret("Share link", new URL(created.path, api.server || location.origin).href);
}
