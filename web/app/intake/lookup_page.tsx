// `/open?accession=…`, to which an information system links. It waits for what has not arrived.

import { useLayoutEffect } from "preact/hooks";
import type { LookupMatch } from "../api/generated.ts";
import { dotted } from "../format.ts";
import { parameters } from "../router.ts";
import { api, navigate } from "../services.ts";
import { Pending } from "../ui/actions.tsx";
import { type Child, MessageCard } from "../ui/controls.tsx";
import { useLoad } from "../ui/hooks.ts";
import { caseName, namesHidden } from "../ui/privacy.ts";

const EVERY_MS = 3_000;
/** Information systems add parameters of their own to a link, which the lookup would refuse. */
const SEARCHED_BY = ["accession", "slide", "barcode"];

export function LookupPage(): Child {
  const given = [...parameters.value].map(([name, value]): [string, string] => [name.toLowerCase(), value]);
  const query = new URLSearchParams(given.filter(([name]) => SEARCHED_BY.includes(name)));
  const loaded = useLoad(() => api.get<LookupMatch[]>(`/v1/lookup?${query}`), [String(query)], EVERY_MS);
  const [matches, slide] = [loaded.value, query.get("slide") || query.get("barcode")];
  const [only] = matches?.length === 1 ? matches : [];
  useLayoutEffect(() => {
    if (only && (!slide || only.slides.length > 0)) navigate(slide && only.slides.length === 1 ? `/view/${only.slides[0]}` : `/cases/${only.case}`, true);
  }, [only]);
  if (!matches) return <div class="library-page"><Pending of={loaded} /></div>;
  const asked = namesHidden.value ? "It" : dotted(query.get("accession"), slide);
  return (
    <MessageCard kind="empty" icon="search" title={matches.length > 1 ? `${asked} is in several cases` : `${asked} has not arrived yet`}>
      {matches.length < 2 && <p>It opens here when it does. Only the cases of your teams are searched.</p>}
      {matches.map((match) => <a class="button" href={`/cases/${match.case}`}>{dotted(caseName({ id: match.case, name: match.accession }), match.team_name)}</a>)}
    </MessageCard>
  );
}
