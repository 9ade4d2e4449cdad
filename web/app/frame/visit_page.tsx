// The whole page of a visit.

import { type Visit, visitedSlides } from "../api/visit.ts";
import { failureText } from "../format.ts";
import { store } from "../services.ts";
import { type Child, MessageCard } from "../ui/controls.tsx";
import { galleryPath } from "../visits/address.ts";
import { isListComplete, visitProblem } from "../visits/upkeep.ts";
import { Frame } from "./frame.tsx";

export function VisitPage({ visit }: { visit: Visit }): Child {
  const slides = visitedSlides.value;
  const { openId } = store.state;
  if (slides && (openId === undefined || slides.has(openId))) return <Frame />;
  return (
    <main class="stage-message">
      <Absence visit={visit} />
    </main>
  );
}

function Absence({ visit }: { visit: Visit }): Child {
  const problem = visitProblem.value;
  if (isListComplete.value) {
    return (
      <MessageCard icon="search" title="This slide is not here">
        <p>It was removed, or its address is incomplete.</p>
        <a class="button primary" href={galleryPath(visit)}>
          Show all slides
        </a>
      </MessageCard>
    );
  }
  if (problem?.code === "token_revoked") {
    return (
      <MessageCard icon="link" title="This link does not work">
        <p>It has expired, was revoked or is incomplete. Ask whoever sent it for a new one.</p>
      </MessageCard>
    );
  }
  return (
    <MessageCard icon="slide" title="Slides">
      <p>{problem ? failureText(problem.detail) : "Opening …"}</p>
    </MessageCard>
  );
}
