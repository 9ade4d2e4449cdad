// Says that the active slide lies in a source, and leads to its earlier version.

import { sourceText } from "../../api/sources.ts";
import type { Material } from "../../api/types.ts";
import type { Child } from "../../ui/controls.tsx";

export function SourcePanel({ material }: { material: Material }): Child {
  const { source } = material;
  if (!source) return null;
  const besides = source.state === "present" ? "It also has copies outside its source." : "Only its copies are left.";
  return (
    <section class="panel" aria-label="Source">
      <h2>Source</h2>
      <p>{sourceText(material) || besides}</p>
      {source.failure && <p>{`Its last read has failed: ${source.failure}`}</p>}
      {source.earlier && (
        <p>
          This file had other contents before. Annotations and results stay with{" "}
          <a class="link-button" href={`/view/${source.earlier}`}>
            the earlier version
          </a>
          , unless an administrator answers that this is the same slide.
        </p>
      )}
    </section>
  );
}
