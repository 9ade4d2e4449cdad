// Shows a server's advice with a button or a link in the place of each command and each page of the manual.

import { store } from "../services.ts";
import { type Action, ActionButton, available } from "../ui/actions.tsx";
import { type AdvicePart, adviceParts, commandPage } from "../ui/advice_parts.ts";
import type { Child } from "../ui/controls.tsx";
import { ManualLink } from "../ui/manual_link.tsx";
import { AddNode } from "./add_node.tsx";
import { downloadBackup } from "./backup.tsx";
import { nodeActions } from "./node_actions.tsx";
import { previewAndStart } from "./rebalance.tsx";
import { TEST_MESSAGE } from "./test_message.tsx";

/** The page's counterpart of a command, and the verb that takes the place of "run". */
interface Counterpart {
  verb: string;
  element: Child;
}

const SCREENS: Record<string, [title: string, address: string]> = {
  status: ["Overview", "/manage/overview"],
  "cluster show": ["Nodes", "/manage/nodes"],
  "nodes ls": ["Nodes", "/manage/nodes"],
  "nodes drain": ["Nodes", "/manage/nodes"],
  coordinators: ["Coordinators", "/manage/coordinators"],
  "cluster recover": ["Backup and recovery", "/manage/backup"],
  "cluster recover --dry-run": ["Backup and recovery", "/manage/backup"],
  "runs ls": ["Analyses", "/runs"],
  "pipelines ls": ["Pipelines", "/pipelines"],
};

/** The labels of a node's buttons, by the command without the node's id. */
const NODE_BUTTONS: Record<string, string[]> = {
  "nodes rm": ["Remove"],
  "nodes cordon": ["Stop new work"],
  "nodes uncordon": ["Allow new work", "Stop draining"],
  "nodes maintenance --end": ["End maintenance"],
};

export function Advice({ text }: { text: string }): Child {
  const parts = adviceParts(text);
  const counterparts = parts.map((part) => (part.kind === "command" ? counterpartOf(part.words) : undefined));
  const show = (part: AdvicePart, at: number): Child => {
    if (part.kind === "text") return withVerb(part.text, counterparts[at + 1]?.verb);
    if (part.kind === "manual") return <ManualLink page={part.page}>the manual</ManualLink>;
    if (part.kind === "settings") return <ManualLink page="settings.md">{part.text}</ManualLink>;
    if (part.kind === "add_node") return <AddNode label={part.text} />;
    return counterparts[at]?.element ?? commandLink(part.words);
  };
  return <span class="advice">{parts.map(show)}</span>;
}

function withVerb(text: string, verb: string | undefined): string {
  if (verb === undefined) return text;
  return text.replace(/\brun $/, `${verb.toLowerCase()} `).replace(/\bRun $/, `${verb} `);
}

function counterpartOf(words: string[]): Counterpart | undefined {
  const action = clusterAction(words.join(" ")) ?? nodeAction(words);
  if (action) return { verb: "Choose", element: <ActionButton label={action[0]} run={action[1]} /> };
  const screen = SCREENS[words.join(" ")];
  if (screen) return { verb: "Open", element: <a href={screen[1]}>{screen[0]}</a> };
  return undefined;
}

function clusterAction(command: string): Action | undefined {
  if (command === "cluster backup FILE") return ["Download a backup", downloadBackup];
  if (command === "cluster test") return TEST_MESSAGE;
  if (command === "nodes rebalance") return ["Rebalance", previewAndStart];
  return undefined;
}

function nodeAction(words: string[]): Action | undefined {
  const node = store.state.nodes.find(({ id }) => words.includes(id));
  if (!node) return undefined;
  const wanted = NODE_BUTTONS[words.filter((word) => word !== node.id).join(" ")];
  const action = available(nodeActions(node)).find(([label]) => wanted?.includes(label));
  if (!action) return undefined;
  const [label, run] = action;
  return [["Remove", "Stop draining"].includes(label) ? `${label} ${node.name}` : `${label} on ${node.name}`, run];
}

/** What only the command line can do. */
function commandLink(words: string[]): Child {
  return (
    <ManualLink page={commandPage(words)}>
      <code>microtome {words.join(" ")}</code>
    </ManualLink>
  );
}
