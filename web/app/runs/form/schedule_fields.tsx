// Fields for a schedule's times, and its policies for overlapping and missed batches.

import { useState } from "preact/hooks";
import type { NewSchedule } from "../../api/analysis_types.ts";
import type { Missed, Overlap } from "../../api/generated.ts";
import { store } from "../../services.ts";
import type { Child } from "../../ui/controls.tsx";
import { Labelled, Select } from "../../ui/fields.tsx";
import { CRON_PRESETS, describeCron, localZone } from "../schedules/cron.ts";

const PRESETS = Object.fromEntries(CRON_PRESETS.map((cron) => [cron, describeCron(cron, 0) ?? cron]));
const ON_ARRIVAL = "arrival";

export function ScheduleFields({ cronError }: { cronError: string | undefined }): Child {
  const [first = ""] = Object.keys(PRESETS);
  const [{ trigger, cron }, set] = useState({ trigger: first, cron: first });
  const others = Object.fromEntries((store.state.schedules ?? []).map(({ id, name }) => [id, `After ${name}`]));
  const options = { ...PRESETS, "": "Other times", [ON_ARRIVAL]: "When files arrive in the space", ...others };
  const type = (cron: string): void => set({ cron, trigger: Object.hasOwn(PRESETS, cron.trim()) ? cron.trim() : "" });
  return (
    <div class="fields">
      <Labelled title="Name *"><input name="schedule" required autocomplete="off" /></Labelled>
      <div class="field-pair">
        <Labelled title="How often" hint={`Times are those of ${localZone()}`}>
          <Select name="trigger" options={options} value={trigger} choose={(trigger) => set({ trigger, cron: trigger in PRESETS ? trigger : cron })} />
        </Labelled>
        {(trigger === "" || trigger in PRESETS) && (
          <Labelled title="When *" hint="Minute, hour, day of the month, month, day of the week" error={cronError}>
            <input name="cron" class="cron" autocomplete="off" spellcheck={false} value={cron} onInput={(event) => type(event.currentTarget.value)} />
          </Labelled>
        )}
      </div>
      <div class="field-pair">
        <Labelled title="If the previous batch is still running">
          <select name="overlap"><option value="skip">Skip</option><option value="queue">Wait for it to finish</option><option value="replace">Cancel it and start</option></select>
        </Labelled>
        <Labelled title="Missed while the cluster was down"><select name="missed"><option value="skip">Skip</option><option value="once">Run once afterwards</option></select></Labelled>
      </div>
    </div>
  );
}

export function readSchedule({ schedule = "", trigger = "", cron, overlap, missed }: Record<string, string>): Omit<NewSchedule, "batch"> {
  const when = cron !== undefined ? { cron: inLocalZone(cron) } : trigger === ON_ARRIVAL ? { on_arrival: true } : { after: trigger };
  return { name: schedule, ...when, overlap: overlap as Overlap, missed: missed as Missed };
}

function inLocalZone(cron: string): string {
  return cron.includes("=") || localZone() === "UTC" ? cron : `CRON_TZ=${localZone()} ${cron}`;
}
