// Times and days in the viewer's time zone. A day is written like 2026-03-01.

const TIME = new Intl.DateTimeFormat("en-GB", { dateStyle: "medium", timeStyle: "short" });
const DAY = new Intl.DateTimeFormat("en-GB", { day: "numeric", month: "short" });

export const ZONE = TIME.resolvedOptions().timeZone;

export const showTime = (time: string | number) => TIME.format(new Date(time));

export const showDay = (day: string) => DAY.format(startOf(day));

export function startOf(day: string): Date {
  const start = new Date(`${day}T00:00`);
  if (Number.isNaN(start.getTime())) throw new Error(`“${day}” is not a day. Write it like 2026-03-01.`);
  return start;
}

/** The day that comes so many days after `date`. */
export const dayAfter = (date: Date, days: number) =>
  new Date(Date.UTC(date.getFullYear(), date.getMonth(), date.getDate() + days)).toISOString().slice(0, 10);
