// The whole page of a consultation's guest.

import { useState } from "preact/hooks";
import { consultationKey, consulted, unlockConsultation } from "../api/consultation.ts";
import type { Consultation } from "../api/generated.ts";
import { asProblem, type Problem } from "../api/problem.ts";
import { sealingKey } from "../api/sealed_storage.ts";
import { pagePath } from "../base_path.ts";
import { openTray } from "../cases/tray/tray_slides.ts";
import { leftOutText } from "../files/link_contents.tsx";
import { failureText } from "../format.ts";
import { api, navigate, openMaterial, store } from "../services.ts";
import { Button, type Child, ErrorText, MessageCard } from "../ui/controls.tsx";
import { entriesOf } from "../ui/fields.tsx";
import { takeFocus, useListener, useLive } from "../ui/hooks.ts";
import { Frame } from "./frame.tsx";

const EVERY_MS = 5_000;

export function GuestPage(): Child {
  useListener("hashchange", () => pagePath() === "/consult" && location.reload());
  const load = async (passcode?: string): Promise<Problem | undefined> => {
    try {
      if (!consultationKey()) await unlockConsultation(api, passcode);
      consulted.value = await api.post<Consultation>("/v1/consultation/case", { key: consultationKey() });
      // The 32 digits of the guest's secret.
      sealingKey.value ??= new TextEncoder().encode(consultationKey()?.split(".")[1]);
      const first = openTray()?.[0]?.material;
      if (first && !store.state.openId) navigate(`/view/${first.id}`, true);
      else openMaterial.refreshNow();
      return undefined;
    } catch (thrown) {
      const problem = asProblem(thrown, api.server);
      // Loading again drops the pictures of a link that has ended.
      if (consulted.value && !problem.retryable) location.reload();
      return problem;
    }
  };
  const { value: problem } = useLive(load, [], EVERY_MS);
  const [refusal, refuse] = useState<Problem>();
  if (consulted.value?.slides.length) return <Frame />;
  const submit = (event: Event): void => {
    event.preventDefault();
    void load(entriesOf(event.target as HTMLFormElement)["passcode"]).then(refuse);
  };
  return (
    <main class="stage-message">
      <MessageCard icon="slide" title="Consultation">
        {problem?.code !== "wrong_login" ? (
          <p>
            {problem
              ? failureText(problem.detail)
              : consulted.value
                ? `There are no slides here now. ${leftOutText(consulted.value.left_out)}`
                : "Opening …"}
          </p>
        ) : (
          <form class="login" onSubmit={submit}>
            <input
              name="passcode"
              type="password"
              aria-label="Passcode"
              placeholder="Passcode"
              autocomplete="off"
              required
              ref={takeFocus}
            />
            <Button type="submit" kind="primary">
              Open the case
            </Button>
            <ErrorText
              text={
                refusal && (refusal.code === "wrong_login" ? "The passcode is wrong." : failureText(refusal.detail))
              }
            />
          </form>
        )}
      </MessageCard>
    </main>
  );
}
