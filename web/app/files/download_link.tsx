// A link to an original file. Its token is fetched only when somebody reaches for the link.

import { useState } from "preact/hooks";
import type { Material } from "../api/types.ts";
import { downloads } from "../services.ts";
import type { Child } from "../ui/controls.tsx";
import { Icon } from "../ui/icons.tsx";
import { attempt } from "../ui/notices.tsx";

interface Props {
  material: Material;
  /** What follows the material's path, such as `files.zip`. */
  part: string;
  label: string;
  kind?: string;
}

export function DownloadLink({ material, part, label, kind = "button" }: Props): Child {
  const [, refresh] = useState<string | undefined>();
  // The browser's own menu takes the address as it is.
  const prepare = (): void => void downloads.address(material, part).then(refresh);
  const click = (event: Event): void => {
    event.preventDefault();
    attempt(() => downloads.open(material, part));
  };
  const href = downloads.cachedAddress(material, part) ?? "";
  return (
    <a class={kind} href={href} onPointerEnter={prepare} onFocus={prepare} onClick={click}>
      <Icon name="download" />
      {label}
    </a>
  );
}
