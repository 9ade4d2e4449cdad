// Restores earlier versions and deleted annotations.

import { useState } from "preact/hooks";
import type { AnnotationVersion } from "../../api/generated.ts";
import { nameOfLogin } from "../../people/colleagues.ts";
import { dotted, localTime } from "../../format.ts";
import { pixelSize } from "../../pixels/scale.ts";
import { api } from "../../services.ts";
import { Pending } from "../../ui/actions.tsx";
import { Button, type Child } from "../../ui/controls.tsx";
import { follow, useLoad } from "../../ui/hooks.ts";
import type { Pane } from "../panes/pane.tsx";
import { commentOf } from "../../shapes/annotation.ts";
import { titleOf } from "./list.tsx";
import { measureText } from "../annotations/measure.ts";
import { loadHistory, shapesOf } from "../annotations/server_versions.ts";

const PAGE = 20;

/** Without `of`, lists the last version of each deleted annotation. */
export function Versions({ pane: { id: slide, editor, editor: { model }, viewer, storage }, of }: { pane: Pane; of?: string }): Child {
  const [limit, setLimit] = useState(PAGE);
  follow(storage);
  const loaded = useLoad(() => loadHistory(api, slide, (id) => (of ? id === of : !model.get(id))), [follow(model), storage.current?.unsaved === 0]);
  if (!loaded.last) return <Pending of={loaded} />;
  const seen = new Set<string>();
  const versions = of ? loaded.last : loaded.last.filter(({ id }) => !seen.has(id) && seen.add(id));
  const row = (version: AnnotationVersion): Child => {
    const [annotation, ...parts] = shapesOf(version);
    return annotation && (
      <div key={version.version} class="version">
        <p class="muted">{byline(version.author, version.at)}</p>
        <p>{dotted(titleOf(annotation), measureText(annotation, pixelSize(viewer.slide)), commentOf(annotation))}</p>
        {parts.length === 0 && <Button onClick={() => (model.edit({ put: [annotation] }), editor.select(annotation.id), viewer.focus())}>Restore</Button>}
      </div>
    );
  };
  const more = versions.length > limit && <Button onClick={() => setLimit(limit + PAGE)}>Show more</Button>;
  return <div class="control-group">{versions.length === 0 ? "There are none." : versions.slice(0, limit).map(row)}{more}</div>;
}

/** Authors have no name in a cluster without logins. */
export function byline(author: string, at: string | undefined): string {
  return [nameOfLogin(author), localTime(at)].filter(Boolean).join(", ");
}
