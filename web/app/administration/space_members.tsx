// The users and teams that are members of a space.

import type { PatchSpace, Space, SpaceRole, Team } from "../api/generated.ts";
import { fetchAll } from "../api/paging.ts";
import { HIDDEN } from "../files/link_contents.tsx";
import { api } from "../services.ts";
import type { Child } from "../ui/controls.tsx";
import { confirm, openForm } from "../ui/dialog.tsx";
import { choice, fixed, type Input } from "../ui/dialog_fields.tsx";
import { useLive } from "../ui/hooks.ts";
import { alreadyMember, personInput, teamInput, userId } from "../people/user_and_team_lookup.ts";
import { tableSection } from "../ui/sections.tsx";

const ROLES: Record<SpaceRole, string> = {
  reader: "Can read",
  writer: "Can read and upload",
  dropper: "Can only upload",
  manager: "Can manage files and members",
};

interface Member {
  kind: string;
  id: string;
  name: string;
  role: SpaceRole;
}

export function SpaceMembers({ space }: { space: Space }): Child {
  const teams = useLive(() => fetchAll<Team>(api, "/v1/teams"), []).last ?? [];
  const members = Object.entries(space.members ?? {}).map(([key, role]): Member => {
    const [kind = "", id = ""] = key.split(":");
    return { kind, id, name: space.member_names?.[key] ?? `A deleted ${kind} (${id})`, role };
  });
  const path = `/v1/spaces/${encodeURIComponent(space.name)}`;
  const save = (kind: string, id: string, role: SpaceRole | null) =>
    api.patch(path, { members: { [`${kind}:${id}`]: role } } satisfies PatchSpace);
  const setRole = (title: string, kind: string, member: Input<string>, current?: SpaceRole) =>
    openForm({
      title,
      fields: { member, role: choice("Role", ROLES, current) },
      action: "Save",
      send: async ({ member, role }) => {
        const id = kind === "user" ? await userId(member) : member;
        const found = members.find((other) => other.id === id);
        if (found && !current) throw alreadyMember(found.name, ROLES[found.role]);
        return save(kind, id, role);
      },
    });
  const hiddenFrom = ({ kind, id }: Member) => space.hide_from?.[`${kind}:${id}`] ?? "nothing";
  const setHidden = (member: Member) =>
    openForm({
      title: `Hide from ${member.name}`,
      text: ["They can then read the slides only through a link that hides this much."],
      fields: { hide: choice("Hide", HIDDEN, hiddenFrom(member)) },
      action: "Save",
      send: ({ hide }) => api.patch(path, { hide_from: { [`${member.kind}:${member.id}`]: hide } } satisfies PatchSpace),
    });
  const addTeam = () => setRole("Add a team", "team", teamInput(teams));
  return tableSection<Member>(
    {
      label: "Members",
      source: members,
      id: ({ id }) => id,
      columns: [
        ["Name", ({ name }) => name],
        ["Kind", ({ kind }) => (kind === "team" ? "Team" : "User")],
        ["Role", ({ role }) => ROLES[role]],
        ["Hidden from them", (member) => HIDDEN[member.role === "manager" ? "nothing" : hiddenFrom(member)]],
      ],
      empty: "No members.",
      actions: ({ kind, id, name, role }) => [
        ["Change role", () => setRole(`Role of ${name}`, kind, fixed(id), role)],
        role !== "manager" && ["Hide", () => setHidden({ kind, id, name, role })],
        ["Remove", () => confirm(`Remove ${name}?`, `Their files stay in ${space.name}.`, "Remove", () => save(kind, id, null))],
      ],
    },
    [
      ["Add a user", () => setRole("Add a user", "user", personInput("User"))],
      teams.length > 0 && ["Add a team", addTeam],
    ],
  );
}
