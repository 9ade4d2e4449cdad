// The share links that the user may revoke.

import type { Share, ShareTarget } from "../api/generated.ts";
import { serverPages } from "../api/paging.ts";
import { type Child, h } from "../dom.ts";
import { localTime } from "../format.ts";
import { confirm } from "../forms/form_dialog.ts";
import { SHARE_ACTION } from "../forms/share_dialog.ts";
import { type Context, itemLink, tableSection } from "./layout.ts";

export function sharesPart({ api }: Context): Child[] {
  const revoke = ({ id, label = id }: Share) => confirm(`Revoke ${label}?`, "The link stops working.", "Revoke", () => api.delete(`/v1/shares/${id}`));
  return [
    tableSection<Share>({
      label: "Shares",
      source: serverPages(api, "/v1/shares"),
      key: ({ id }) => id,
      columns: [
        ["Purpose", ({ label, id }) => label ?? id],
        ["Files of", ({ target }) => targetLink(target)],
        ["Created by", (share) => share.created_by],
        ["Expires", (share) => localTime(share.expires_at)],
        ["Last used", (share) => (share.used_at ? localTime(share.used_at) : "Never")],
      ],
      empty: `No shares. Choose “${SHARE_ACTION}” on the page of a space, a case or a slide.`,
      actions: (share) => [["Revoke", () => revoke(share)]],
    }),
  ];
}

function targetLink(target: ShareTarget): HTMLElement {
  if ("space" in target) return itemLink("spaces", target.space, target.space);
  return "case" in target ? h("a", { href: `/cases/${target.case}` }, target.case) : h("a", { href: `/view/${target.material}` }, target.material);
}
