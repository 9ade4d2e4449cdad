// The logins, service tokens, links and S3 key pairs that the user may end.

import type { Case, Grant, GrantKind } from "../api/generated.ts";
import { serverPages } from "../api/paging.ts";
import type { Material } from "../api/types.ts";
import { nameOfLogin } from "../people/colleagues.ts";
import { SHARE_ACTION } from "../files/share_dialog.ts";
import { localTime, plainWords } from "../format.ts";
import { api } from "../services.ts";
import type { Child } from "../ui/controls.tsx";
import { confirm } from "../ui/dialog.tsx";
import { useLoad } from "../ui/hooks.ts";
import { tableSection } from "../ui/sections.tsx";

const KINDS: Record<GrantKind, string> = {
  session: "Login",
  service_token: "Service token",
  guest_link: "Consultation",
  share_link: "Share link",
  s3_key: "S3 key pair",
};

export function GrantsPart(): Child {
  const revoke = (grant: Grant) => confirm(`Revoke ${grant.label ?? `this ${KINDS[grant.kind].toLowerCase()}`}?`, "It stops working within seconds.", "Revoke", () => api.delete(`/v1/grants/${grant.id}`));
  return tableSection<Grant>({
    label: "Grants",
    source: serverPages(api, "/v1/grants"),
    id: ({ id }) => id,
    columns: [
      ["Purpose", (grant) => grant.label ?? KINDS[grant.kind]],
      ["Kind", (grant) => KINDS[grant.kind]],
      ["Of", ({ parent }) => nameOfLogin(parent)],
      ["Allows", ({ scope, suspended }) => (suspended ? `nothing now, because ${suspended}` : <Scope text={scope} />)],
      ["Created", (grant) => localTime(grant.created_at)],
      ["Expires", (grant) => localTime(grant.expires_at)],
      ["Last used", lastUse],
    ],
    empty: `No grants. Choose “${SHARE_ACTION}” on the page of a space, a case or a slide.`,
    actions: (grant) => [["Revoke", () => revoke(grant)]],
  });
}

/** Only the use of shares is recorded. */
function lastUse({ kind, used_at: usedAt }: Grant): string {
  if (usedAt) return localTime(usedAt);
  return kind === "share_link" || kind === "s3_key" ? "Never" : "";
}

/** Names the case or file whose id is in the text. */
function Scope({ text }: { text: string }): Child {
  const id = text.includes("space") ? undefined : /\b(case-\d+|m-\w+)/.exec(text)?.[0];
  const { value } = useLoad(() => (id ? api.get<Case | Material>(`/v1/${id.startsWith("m-") ? "materials" : "cases"}/${id}`) : undefined), [id]);
  return id && value ? plainWords(text).replace(id, () => value.name) : text;
}
