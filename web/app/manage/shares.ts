// The share links and S3 key pairs that the user may revoke.

import type { Share, ShareTarget } from "../api/generated.ts";
import { serverPages } from "../api/paging.ts";
import { type Child, h } from "../dom.ts";
import { localTime } from "../format.ts";
import { confirm } from "../forms/form_dialog.ts";
import { HIDDEN, S3_ACCESS, SHARE_ACTION } from "../forms/share_dialog.ts";
import { type Context, itemLink, tableSection } from "./layout.ts";

export function sharesPart({ api }: Context): Child[] {
  const revoke = ({ id, label = id }: Share) => confirm(`Revoke ${label}?`, "It stops working at once.", "Revoke", () => api.delete(`/v1/shares/${id}`));
  return [
    tableSection<Share>({
      label: "Shares",
      source: serverPages(api, "/v1/shares"),
      key: ({ id }) => id,
      columns: [
        ["Purpose", ({ label, id }) => label ?? id],
        ["Files of", ({ target }) => targetLink(target)],
        ["Kind", ({ s3 }) => (s3 ? `S3: ${S3_ACCESS[s3].toLowerCase()}` : "Link")],
        ["Hides", ({ hide }) => HIDDEN[hide]],
        ["Created by", (share) => share.created_by],
        ["Expires", (share) => localTime(share.expires_at)],
        ["Last used", (share) => (share.used_at ? localTime(share.used_at) : "Never")],
      ],
      empty: `No shares. Choose “${SHARE_ACTION}” on the page of a space, a case or a slide.`,
      actions: (share) => [["Revoke", () => revoke(share)]],
    }),
  ];
}

function targetLink(target: ShareTarget): Child {
  if (target === "all_spaces") return "All spaces";
  if ("space" in target) return itemLink("spaces", target.space, target.space);
  return "case" in target ? h("a", { href: `/cases/${target.case}` }, target.case) : h("a", { href: `/view/${target.material}` }, target.material);
}
