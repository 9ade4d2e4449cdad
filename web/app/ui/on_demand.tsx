// Keeps what few visits need out of the script that all of them load.

import { Pending } from "./actions.tsx";
import type { Child } from "./controls.tsx";
import { useLoad } from "./hooks.ts";

type Component<Props> = (props: Props) => Child;

/** Returns a component whose script is fetched when it is first shown. */
export function onDemand<Props extends object>(load: () => Promise<Component<Props>>): Component<Props> {
  return (props) => {
    const loaded = useLoad(load, []);
    const Loaded = loaded.value;
    return Loaded ? <Loaded {...props} /> : <Pending of={loaded} />;
  };
}
