// Offers an intake rule to somebody whose slides have found no case.

import type { IntakeRule, Me, Team } from "../api/generated.ts";
import { isAdministrator } from "../live/identity.ts";
import { api, store } from "../services.ts";
import { type Action, ActionButtons } from "../ui/actions.tsx";
import type { Child } from "../ui/controls.tsx";
import { useLive } from "../ui/hooks.ts";
import { namesHidden } from "../ui/privacy.ts";
import { addExample, FileWaiting } from "./rule_section.tsx";

const OFFERS_MAX = 10;
/** Such as S26-01234_A1_HE.svs. */
const USUAL_NAME =
  /^(?<accession>[a-z]{0,3}-?\d+[-/]?\d{2,})(?:[ _-](?<part>[a-z])(?<block>\d{1,2})(?:[ _-](?<stain>[a-z][a-z\d]*))?)?[ _.-]/i;

export function RuleOffer({ names, as: Line }: { names: string[]; as: "li" | "div" }): Child {
  const { me } = store.state;
  const { value: teams } = useLive(() => me && loadTeams(me), [me]);
  if (!teams || namesHidden.value) return null;
  const sender = me?.teams?.length ? "from_members" : "from_administrators";
  // The worklist has these buttons already.
  if (teams.some(({ rule }) => rule[sender]))
    return (
      Line === "li" && (
        <li>
          {teams.map(({ id }) => (
            <FileWaiting key={id} team={id} />
          ))}
        </li>
      )
    );
  const example = bestExample(names);
  const offers = teams
    .filter(({ mayChange }) => mayChange)
    .map(
      ({ id, name, rule }): Action => [
        teams.length > 1 ? `Set up a rule for ${name}` : "Set up a rule",
        () => addExample(id, rule, guessPieces(example), { [sender]: true }),
      ],
    );
  return (
    <Line class="rule-offer">
      <p>
        With an intake rule, slides such as {example} find their case by themselves.{" "}
        {teams.length === 0 ? (
          <>
            A rule belongs to a team, so <a href="/manage/teams">create or join one</a> first.
          </>
        ) : (
          offers.length === 0 && "Ask your team's administrator for one."
        )}
      </p>
      <ActionButtons of={offers} />
    </Line>
  );
}

async function loadTeams(me: Me): Promise<(Team & { rule: IntakeRule; mayChange: boolean })[]> {
  let teams: { team: string; role?: string }[] = me.teams ?? [];
  if (teams.length === 0 && isAdministrator()) {
    const all = await api.get<{ items: Team[] }>(`/v1/teams?limit=${OFFERS_MAX}`);
    teams = all.items.map(({ id }) => ({ team: id }));
  }
  return Promise.all(
    teams.map(async ({ team, role }) => ({
      ...(await api.get<Team>(`/v1/teams/${team}`)),
      rule: await api.get<IntakeRule>(`/v1/teams/${team}/intake`),
      mayChange: role === "administrator" || isAdministrator(),
    })),
  );
}

/** The form shows the guess and its effect before anything is saved. */
function guessPieces(text: string): Record<string, string | undefined> {
  return { text, ...USUAL_NAME.exec(text)?.groups };
}

function bestExample(names: string[]): string {
  return names.find((name) => USUAL_NAME.test(name)) ?? names[0] ?? "";
}
