// Spaces and their settings.

import type { Hold, PatchSpace, Space, Visibility } from "../api/generated.ts";
import { Edit } from "../api/edits.ts";
import { serverPages } from "../api/paging.ts";
import { inputProblem, Problem } from "../api/problem.ts";
import { folderPath } from "../files/folder_path.ts";
import { HIDDEN } from "../files/link_contents.tsx";
import { createS3Key, SHARE_ACTION, shareFiles } from "../files/share_dialog.ts";
import { bytes, count, duration, localTime } from "../format.ts";
import { isAdministrator } from "../live/identity.ts";
import { api, navigate } from "../services.ts";
import { ExpiryNote, trashPath } from "../trash/rule.tsx";
import { type Actions, Pending } from "../ui/actions.tsx";
import type { Child } from "../ui/controls.tsx";
import { confirm, openForm } from "../ui/dialog.tsx";
import { choice, DAY_S, fixed, limit, text, withNote } from "../ui/dialog_fields.tsx";
import { useLive } from "../ui/hooks.ts";
import { properties, Section, tableSection } from "../ui/sections.tsx";
import type { TableOptions } from "../ui/table.tsx";
import { itemLink, itemPath } from "./layout.tsx";
import { SpaceMembers } from "./space_members.tsx";
import { SpaceSource } from "./space_source.tsx";

const GB = 1e9;
const READERS: Record<Visibility, string> = {
  private: "Members only",
  public: "Everybody who is logged in",
  anonymous: "Everybody, without a login",
};

const apiPath = (name: string): string => `/v1/spaces/${encodeURIComponent(name)}`;

function usage({ bytes: used, quota_bytes: quota }: Space): string {
  return quota === undefined ? bytes(used) : `${bytes(used)} of ${bytes(quota)}`;
}

function holdText(hold: Hold | undefined): string | undefined {
  if (hold?.legal_hold) return `Legal hold: ${hold.legal_hold}`;
  return hold?.keep_until ? `Kept at least until ${localTime(hold.keep_until)}` : undefined;
}

/** They include the files that a policy hides. Only managers are shown the members. */
function showsTotals({ hide, members }: Space): boolean {
  return hide === undefined || members !== undefined || isAdministrator();
}

export function SpacesPart(): Child {
  const table: TableOptions<Space> = {
    label: "Spaces",
    source: serverPages(api, "/v1/spaces"),
    id: ({ name }) => name,
    columns: [
      ["Name", ({ name }) => itemLink("spaces", name, name)],
      ["Who can read", ({ visibility }) => READERS[visibility]],
      ["Files, with results", (space) => (showsTotals(space) ? count(space.materials) : "")],
      ["Used", (space) => (showsTotals(space) ? usage(space) : "")],
    ],
    empty: "No spaces yet. A space is a place for files, with members and a quota.",
  };
  return tableSection(table, [isAdministrator() && ["New space", () => editSpace()]]);
}

export function SpaceDetails({ id: name }: { id: string }): Child {
  const loaded = useLive(() => api.get<Space>(apiPath(name)), []);
  // Those who can only upload get no key pair, and the server does not tell them their role.
  const mayRead = useLive(() => api.get(`${apiPath(name)}/files?limit=1`), []).value !== undefined;
  const space = loaded.value;
  // Those from whom the space hides something read it only through links.
  const needsLink = useLive(() => space?.hide && api.get(`${apiPath(name)}/files?limit=1`), [space?.hide]).error !== undefined;
  if (!space) return <Pending of={loaded} />;
  const remove = () => api.delete(apiPath(name)).then(() => navigate("/manage/spaces"));
  // The server lists the members only for those who may change them.
  const manages = isAdministrator() || space.members !== undefined;
  const actions: Actions = [
    !needsLink && ["Open the files", () => navigate(folderPath(name))],
    !needsLink && ["Trash", () => navigate(trashPath(name))],
    (manages || needsLink) && [SHARE_ACTION, () => shareFiles(api, { space: name }, name)],
    (space.hide !== undefined || manages || mayRead) && ["S3 key pair", () => createS3Key(api, name)],
    isAdministrator() && ["Edit", () => editSpace(space)],
    isAdministrator() && ["Set the webhook", async () => (await import("./space_webhook.tsx")).setWebhook(apiPath(name))],
    space.webhook_origin !== undefined && ["Remove the webhook", async () => (await import("./space_webhook.tsx")).removeWebhook(apiPath(name))],
    isAdministrator() && ["Delete", () => confirm(`Delete ${name}?`, "Only an empty space can be deleted. Its links, key pairs and schedules end with it.", "Delete", remove)],
  ];
  const ifSet = (value: number | undefined, format: (value: number) => string) => (value === undefined ? undefined : format(value));
  const facts = properties({
    "Who can read": READERS[space.visibility],
    "Hidden from readers and in links": space.hide && HIDDEN[space.hide],
    "Files, with results": showsTotals(space) ? count(space.materials) : undefined,
    Used: showsTotals(space) ? usage(space) : undefined,
    "Quota per person": ifSet(space.quota_bytes_per_owner, bytes),
    "Files expire after": ifSet(space.expires_in_s, duration),
    "Files expire if unread for": ifSet(space.idle_expires_in_s, duration),
    "Skips the trash": space.skips_trash ? "Yes, so deleting, replacing and expiry are final" : undefined,
    "Acknowledges uploads": space.acknowledges_first_copy ? "With their first copy" : undefined,
    Webhook: space.webhook_origin && `${space.webhook_origin}/…`,
    Held: holdText(space.hold),
    "Former addresses": space.former_addresses?.join(" "),
  });
  const expires = space.expires_in_s !== undefined || space.idle_expires_in_s !== undefined;
  return [<Section title={space.name} buttons={actions}>{facts}{expires && <ExpiryNote space={name} />}</Section>, manages && <SpaceMembers space={space} />, isAdministrator() && <SpaceSource space={name} />];
}

async function editSpace(space?: Space): Promise<void> {
  const edit = space && new Edit(api, apiPath(space.name), settingsOf(space), settingsOf);
  const saved = await openForm({
    title: space ? `Edit ${space.name}` : "New space",
    fields: {
      name: space ? fixed(space.name) : text("Name"),
      visibility: choice("Who can read", READERS, space?.visibility),
      hide: choice("Hide from readers and in links", HIDDEN, space?.hide),
      quota_bytes: limit("Quota (GB)", GB, space?.quota_bytes),
      quota_bytes_per_owner: limit("Quota per person (GB)", GB, space?.quota_bytes_per_owner),
      expires_in_s: limit("Days until files expire", DAY_S, space?.expires_in_s),
      idle_expires_in_s: withNote(limit("Days without use until files expire", DAY_S, space?.idle_expires_in_s), <ExpiryNote space={space?.name} />),
      former: text("Former addresses", {
        value: space?.former_addresses?.join(" "),
        optional: true,
        hint: "Paths under which another system served these files, separated by spaces",
      }),
    },
    action: space ? "Save" : "Create",
    send: ({ name, former, ...others }) => {
      const settings = { ...others, former_addresses: former.split(/\s+/).filter(Boolean) };
      return edit ? edit.save(settings) : createSpace(name, settings);
    },
  });
  if (saved) navigate(itemPath("spaces", saved.name));
}

function settingsOf(space: Space) {
  return {
    visibility: space.visibility,
    hide: space.hide ?? "nothing",
    quota_bytes: space.quota_bytes ?? null,
    quota_bytes_per_owner: space.quota_bytes_per_owner ?? null,
    expires_in_s: space.expires_in_s ?? null,
    idle_expires_in_s: space.idle_expires_in_s ?? null,
    former_addresses: space.former_addresses ?? [],
  } satisfies PatchSpace;
}

async function createSpace(name: string, body: PatchSpace): Promise<Space> {
  // PUT would replace the members and settings of an existing space.
  const existing = await api.get<Space>(apiPath(name)).catch((thrown: unknown) => {
    if (thrown instanceof Problem && thrown.status === 404) return undefined;
    throw thrown;
  });
  if (existing?.created_at || existing?.materials) {
    throw inputProblem("The space was not created", `"${name}" already exists`, "Choose another name, or edit that space.");
  }
  return api.put(apiPath(name), body);
}
