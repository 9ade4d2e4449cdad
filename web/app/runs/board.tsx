// The layout that the lists of batches, pipelines and schedules share.

import { Button, type Child } from "../ui/controls.tsx";
import { startAnalysis } from "./form/analysis_dialog.tsx";

export function CardBoard({ title, action, above, note, children }: { title: string; action: Child; above: Child; note: Child; children: Child }): Child {
  return (
    <section class="board" aria-label={title}>
      <header class="board-head"><h1>{title}</h1>{action}</header>
      {above}
      <div class="cards">{children}</div>
      {note && <p class="muted board-note">{note}</p>}
    </section>
  );
}

export function StartButton(): Child {
  return <Button kind="primary" icon="plus" onClick={() => startAnalysis({})}>Start</Button>;
}
