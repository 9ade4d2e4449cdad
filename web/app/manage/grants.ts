// The logins, service tokens, links and S3 key pairs that the user may end.

import type { Grant, GrantKind } from "../api/generated.ts";
import { serverPages } from "../api/paging.ts";
import type { Child } from "../dom.ts";
import { localTime } from "../format.ts";
import { confirm } from "../forms/form_dialog.ts";
import { SHARE_ACTION } from "../forms/share_dialog.ts";
import { type Context, tableSection } from "./layout.ts";

const KINDS: Record<GrantKind, string> = {
  session: "Login",
  service_token: "Service token",
  guest_link: "Guest link",
  share_link: "Share link",
  s3_key: "S3 key pair",
};

export function grantsPart({ api }: Context): Child[] {
  const revoke = ({ id, label = id }: Grant) => confirm(`Revoke ${label}?`, "It stops working within seconds.", "Revoke", () => api.delete(`/v1/grants/${id}`));
  return [
    tableSection<Grant>({
      label: "Grants",
      source: serverPages(api, "/v1/grants"),
      key: ({ id }) => id,
      columns: [
        ["Purpose", ({ label, id }) => label ?? id],
        ["Kind", ({ kind }) => KINDS[kind]],
        ["Of", ({ parent }) => parent],
        ["Allows", ({ scope, suspended }) => (suspended ? `nothing now, because ${suspended}` : scope)],
        ["Created", (grant) => localTime(grant.created_at)],
        ["Expires", (grant) => localTime(grant.expires_at)],
        ["Last used", lastUse],
      ],
      empty: `No grants. Choose “${SHARE_ACTION}” on the page of a space, a case or a slide.`,
      actions: (grant) => [["Revoke", () => revoke(grant)]],
    }),
  ];
}

/** Only the use of shares is recorded. */
function lastUse({ kind, used_at: usedAt }: Grant): string {
  if (usedAt) return localTime(usedAt);
  return kind === "share_link" || kind === "s3_key" ? "Never" : "";
}
