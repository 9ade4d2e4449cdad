// Converts between the server's cron expressions, which are in UTC, and local times.
// `offset` is the number of minutes that local time is ahead of UTC.

const DAY_MINUTES = 1_440;
const WEEKDAYS = ["Sundays", "Mondays", "Tuesdays", "Wednesdays", "Thursdays", "Fridays", "Saturdays"];
const INTERVALS = new Map([
  ["0 * * * *", "Every hour"],
  ["*/15 * * * *", "Every 15 minutes"],
]);
const FIXED_TIME = /^(\d+) (\d+) (\*|1) \* (\*|[0-7](?:-[0-7])?(?:,[0-7](?:-[0-7])?)*)$/;

const localOffset = (): number => -new Date().getTimezoneOffset();

/** Expressions for common local times. */
export function cronPresets(offset = localOffset()): string[] {
  const at = (minutes: number, weekdays?: number[], dayOfMonth = "*"): string => {
    const { days, hour, minute } = splitMinutes(minutes - offset);
    return `${minute} ${hour} ${dayOfMonth} * ${weekdays ? shiftWeekdays(weekdays, days).join(",") : "*"}`;
  };
  const [night, morning] = [2.5 * 60, 6 * 60];
  // Cron cannot name the last day of a month, so the monthly time is no earlier than midnight UTC.
  const monthly = at(Math.max(morning, offset), undefined, "1");
  return [at(night), at(night, [1, 2, 3, 4, 5]), ...INTERVALS.keys(), at(morning, [1]), monthly];
}

/** Describes a daily, weekly or monthly expression in local time. Returns undefined for others. */
export function describeCron(cron: string, offset = localOffset()): string | undefined {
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
