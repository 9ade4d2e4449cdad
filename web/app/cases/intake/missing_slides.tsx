// The slides that an information system has announced for a case, and that have not arrived.

import type { AnnouncedCase, AnnouncedSlide, FoundCase } from "../../api/generated.ts";
import { api } from "../../services.ts";
import { type Child, Chip } from "../../ui/controls.tsx";
import { useLoad } from "../../ui/hooks.ts";
import { namesHidden } from "../../ui/privacy.ts";

const LISTED_MAX = 30;

function slideText({ barcode, part = "", block = "", stain }: AnnouncedSlide): string {
  return [block.startsWith(part) ? block : part + block, stain, `(${barcode})`].filter(Boolean).join(" ");
}

export function MissingSlides({ found }: { found: FoundCase }): Child {
  const { last } = useLoad(
    () => (found.expected_slides ? api.get<AnnouncedCase>(`/v1/cases/${found.case.id}/announcement`) : undefined),
    [found],
  );
  const missing = last?.missing ?? [];
  if (missing.length === 0 || !found.expected_slides) return null;
  const listed = missing.slice(0, LISTED_MAX).map(slideText).join(", ") + (missing.length > LISTED_MAX ? ", …" : "");
  return (
    <p>
      <Chip tone="warn" text={`${missing.length} missing`} /> {!namesHidden.value && listed}
    </p>
  );
}
