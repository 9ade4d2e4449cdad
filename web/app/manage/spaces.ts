// Spaces and their settings.

import type { Api } from "../api/api.ts";
import type { PatchSpace, Space, Visibility } from "../api/generated.ts";
import { serverPages } from "../api/paging.ts";
import { Problem, inputProblem } from "../api/problem.ts";
import { folderPath } from "../boards/files_board.ts";
import type { Child } from "../dom.ts";
import { bytes, count, duration } from "../format.ts";
import { confirm, openForm } from "../forms/form_dialog.ts";
import { DAY_S, choice, fixed, limit, text } from "../forms/dialog_fields.ts";
import { HIDDEN, SHARE_ACTION, createS3Key, shareFiles } from "../forms/share_dialog.ts";
import type { Actions } from "../tables/action.ts";
import type { TableOptions } from "../tables/table.ts";
import { type Context, itemLink, itemPath, properties, section, tableSection } from "./layout.ts";
import { membersSection } from "./space_members.ts";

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

export function spacesPart(context: Context): Child[] {
  const table: TableOptions<Space> = {
    label: "Spaces",
    source: serverPages(context.api, "/v1/spaces"),
    key: ({ name }) => name,
    columns: [
      ["Name", ({ name }) => itemLink("spaces", name, name)],
      ["Who can read", ({ visibility }) => READERS[visibility]],
      ["Files", ({ materials }) => count(materials)],
      ["Used", usage],
    ],
    empty: "No spaces yet. A space is a shared folder with members and a quota.",
  };
  return [tableSection(table, [context.me.administrator && ["New space", () => editSpace(context)]])];
}

export async function spaceDetails(context: Context, name: string): Promise<Child[]> {
  const { api, me, navigate } = context;
  const space = await api.get<Space>(apiPath(name));
  const remove = () => api.delete(apiPath(name)).then(() => navigate("/manage/spaces"));
  // The server lists the members only for those who may change them.
  const manages = me.administrator || space.members !== undefined;
  // Those from whom the space hides something read it only through links.
  const needsLink = space.hide !== undefined && (await api.get(`${apiPath(name)}/files?limit=1`).then(() => false, () => true));
  const actions: Actions = [
    !needsLink && ["Open the files", () => navigate(folderPath(name))],
    (manages || needsLink) && [SHARE_ACTION, () => shareFiles(api, { space: name }, name, space.hide)],
    ["S3 key pair", () => createS3Key(api, name)],
    me.administrator && ["Edit", () => editSpace(context, space)],
    me.administrator && ["Delete", () => confirm(`Delete ${name}?`, "Only an empty space can be deleted.", "Delete", remove)],
  ];
  const ifSet = (value: number | undefined, format: (value: number) => string) => (value === undefined ? undefined : format(value));
  const facts = properties({
    "Who can read": READERS[space.visibility],
    "Hidden from readers and in links": space.hide && HIDDEN[space.hide],
    Files: count(space.materials),
    Used: usage(space),
    "Quota per person": ifSet(space.quota_bytes_per_owner, bytes),
    "New files are deleted after": ifSet(space.expires_in_s, duration),
    "New files are deleted if unread for": ifSet(space.idle_expires_in_s, duration),
    "Former addresses": space.former_addresses?.join(" "),
  });
  return [section(space.name, actions, context.reload, facts), manages && membersSection(context, space)];
}

async function editSpace({ api, navigate }: Context, space?: Space): Promise<void> {
  const saved = await openForm({
    title: space ? `Edit ${space.name}` : "New space",
    fields: {
      name: space ? fixed(space.name) : text("Name"),
      visibility: choice("Who can read", READERS, space?.visibility),
      hide: choice("Hide from readers and in links", HIDDEN, space?.hide),
      quota_bytes: limit("Quota (GB)", GB, space?.quota_bytes),
      quota_bytes_per_owner: limit("Quota per person (GB)", GB, space?.quota_bytes_per_owner),
      expires_in_s: limit("Delete new files after (days)", DAY_S, space?.expires_in_s),
      idle_expires_in_s: limit("Delete new files if unread for (days)", DAY_S, space?.idle_expires_in_s),
      former: text("Former addresses", {
        value: space?.former_addresses?.join(" "),
        optional: true,
        hint: "Paths under which another system served these files, separated by spaces",
      }),
    },
    action: space ? "Save" : "Create",
    send: ({ name, former, ...settings }) => {
      const body: PatchSpace = { ...settings, former_addresses: former.split(/\s+/).filter(Boolean) };
      return space ? api.patch<Space>(apiPath(name), body) : createSpace(api, name, body);
    },
  });
  if (saved) navigate(itemPath("spaces", saved.name));
}

async function createSpace(api: Api, name: string, body: PatchSpace): Promise<Space> {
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
