// Describes cron expressions. One without a time zone is in UTC, and is shown in local time.
// `offset` is the number of minutes that local time is ahead of UTC.

const DAY_MINUTES = 1_440;
const WEEKDAYS = ["Sundays", "Mondays", "Tuesdays", "Wednesdays", "Thursdays", "Fridays", "Saturdays"];
const INTERVALS = new Map([
  ["0 * * * *", "Every hour"],
  ["*/15 * * * *", "Every 15 minutes"],
]);
const FIXED_TIME = /^(\d+) (\d+) (\*|1) \* (\*|[0-7](?:-[0-7])?(?:,[0-7](?:-[0-7])?)*)$/;

const localOffset = (): number => -new Date().getTimezoneOffset();

export const localZone = (): string => Intl.DateTimeFormat().resolvedOptions().timeZone;

export const CRON_PRESETS = ["30 2 * * *", "30 2 * * 1-5", ...INTERVALS.keys(), "0 6 * * 1", "0 6 1 * *"];

/** Returns an expression without its time zone, and that zone. */
export function splitZone(cron: string): [fields: string, zone?: string] {
  const [, zone, fields] = /^\s*(?:CRON_)?TZ=(\S+)\s+(.*)/.exec(cron) ?? [];
  return zone && fields ? [fields, zone] : [cron];
}

/** Describes a daily, weekly or monthly expression in local time. Returns undefined for others. */
export function describeCron(cron: string, offset = localOffset()): string | undefined {
  const [fields, zone] = splitZone(cron);
  if (zone) return describeCron(fields, 0)?.concat(zone === localZone() ? "" : ` in ${zone}`);
  const [, minutes, hours, dayOfMonth, weekdays] = FIXED_TIME.exec(cron) ?? [];
  if (weekdays === undefined) return INTERVALS.get(cron);
  const { days, hour, minute } = splitMinutes(Number(hours) * 60 + Number(minutes) + offset);
  const time = `at ${hour}:${String(minute).padStart(2, "0")}`;
  if (dayOfMonth === "1") {
    return weekdays === "*" ? `On the ${["last", "first", "second"][days + 1]} of each month ${time}` : undefined;
  }
  if (weekdays === "*") return `Every ${hour < 5 ? "night" : "day"} ${time}`;
  const local = shiftWeekdays(weekdays.split(",").flatMap(expandRange), days);
  return `${local.join("") === "12345" ? "Every weekday" : local.map((day) => WEEKDAYS[day]).join(", ")} ${time}`;
}

function splitMinutes(minutes: number): { days: number; hour: number; minute: number } {
  const days = Math.floor(minutes / DAY_MINUTES);
  const rest = minutes - days * DAY_MINUTES;
  return { days, hour: Math.floor(rest / 60), minute: rest % 60 };
}

function shiftWeekdays(weekdays: number[], days: number): number[] {
  return [...new Set(weekdays.map((day) => (day + days + 7) % 7))].sort();
}

function expandRange(range: string): number[] {
  const [first = 0, last = first] = range.split("-").map(Number);
  return Array.from({ length: last - first + 1 }, (_, index) => first + index);
}
