// Leads from a server's error that names a command to that command's section of the manual.

import type { ComponentChildren } from "preact";
import { adviceParts, commandPage } from "./advice_parts.ts";
import { ManualLink } from "./manual_link.tsx";

/** Stands after the text, which may quote a user and so stays as it is. */
export function CommandHelp({ text }: { text: string }): ComponentChildren {
  const command = adviceParts(text).find((part) => part.kind === "command");
  if (!command) return null;
  return (
    <span class="advice">
      {" "}
      <ManualLink page={commandPage(command.words)}>About this command</ManualLink>
    </span>
  );
}
