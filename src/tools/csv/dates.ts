/**
 * Reads the dates and times of CSV cells, as spreadsheets and databases write them. The result never depends on the
 * zone or the locale of the machine. A cell that can mean two instants is refused, unless an option decides between
 * them.
 */

import { assert } from '../../base/assert.js';
import { NokvError } from '../../base/errors.js';
import { parseIsoTime } from '../../base/text/time-text.js';
import type { CsvOptions } from '../json-lines/import-format.js';
import { shown } from '../json-lines/row-line.js';

const DAY_MS = 86_400_000;
/** No date is longer, so the patterns never search a large cell. */
const LENGTH_MAX = 160;
const MONTHS = 'january february march april may june july august september october november december'.split(' ');
const WEEKDAYS = 'sunday monday tuesday wednesday thursday friday saturday'.split(' ');
/** 1 January 1970 was a Thursday. */
const FIRST_WEEKDAY = 4;
const LEADING_WORD = /^([a-z]{3,9})\.?,?\s+/i;
/** `Date.prototype.toString` adds the name of the zone to its offset. */
const ZONE_NAME = /(?<=GMT[+-]\d{4}) \(.+\)$/;
/** The program `date`, C and Java put the year after the time: "Jan 31 12:00:00 UTC 2026". */
const YEAR_LAST = /^([a-z]{3}) +(\d\d?) (\d\d:\d\d:\d\d(?: \S+)?) (\d{4})$/i;
/** In the second form, --date-order says whether the day is `first` or `second`. */
const DAY_FORMS = [
  /^(?<year>\d{4})[-/.](?<month>\d\d?)[-/.](?<day>\d\d?)/,
  /^(?<first>\d\d?)[-/.] ?(?<second>\d\d?)[-/.] ?(?<year>\d{4}|\d\d)/,
  /^(?<day>\d\d?)[- ](?<name>[a-z]{3,9})[- ](?<year>\d{4}|\d\d)/i,
  /^(?<name>[a-z]{3,9})\.? (?<day>\d\d?),? (?<year>\d{4}|\d\d)/i,
];
const TIME = /^(?:T| at |,?\s+)(\d\d?):(\d\d)(?::(\d\d)(?:[.,](\d{1,9}))?)?(?:\s?([ap])m)?\s?(.*)$/i;
const OFFSET = /^(?:Z|UTC|GMT|(?:UTC|GMT)?([+-])([01]\d|\d(?!\d))(?::?([0-5]\d)(?::([0-5]\d))?)?)$/i;
/** After a time without seconds, this is more likely the end of a period, as in 9:00-5:00. */
const PERIOD_END = /^-\d(?!\d)/;
const NO_DATE = 'is not a date such as 2026-01-31 or 2026-01-31T12:00:00Z';
const REFORMAT = 'format the column as YYYY-MM-DD, and save the file again';

/** Milliseconds, or a clause that says what is wrong with the cell. */
type Reading = number | string;
/** Returns how many milliseconds the clocks of a zone are ahead of UTC at an instant. */
type Zone = (ms: number) => number;

export class DateReader {
  readonly #order: CsvOptions['dateOrder'];
  readonly #zone: Zone | undefined;

  /** @throws NokvError NOKV_INVALID for an unknown time zone */
  constructor({ dateOrder, timeZone }: CsvOptions) {
    this.#order = dateOrder;
    this.#zone = timeZone === undefined ? undefined : zoneOf(timeZone);
  }

  /** Returns the time of a trimmed cell, in milliseconds since 1970. */
  read(cell: string): Reading {
    if (cell.length > LENGTH_MAX) return NO_DATE;
    if (/^\d+([.,]\d+)?$/.test(cell)) return `is a number instead of a date; ${REFORMAT}`;
    const [weekday, afterWeekday] = splitWeekday(cell);
    const text = afterWeekday.replace(ZONE_NAME, '').replace(YEAR_LAST, '$1 $2 $4 $3');
    const found = DAY_FORMS.find((form) => form.test(text))?.exec(text);
    if (found?.groups === undefined) return NO_DATE;
    const rest = text.slice(found[0].length);
    const time = TIME.exec(rest);
    if (rest !== '' && time === null) return NO_DATE;
    const dayMs = this.#midnightOf(found.groups);
    if (typeof dayMs === 'string') return dayMs;
    if (weekday !== undefined && (dayMs / DAY_MS + FIRST_WEEKDAY - weekday) % 7 !== 0) {
      return `has a weekday that does not fit its date${'first' in found.groups ? '; check --date-order' : ''}`;
    }
    if (time !== null) return this.#timeOf(dayMs, time);
    if (this.#zone === undefined) return dayMs;
    // Where the clocks skip midnight, the day begins at the moment of that change.
    return instantsOf(dayMs, this.#zone)[0] ?? dayMs - this.#zone(dayMs - DAY_MS);
  }

  /** Returns the start of the day in UTC. */
  #midnightOf(parts: Readonly<Record<string, string | undefined>>): Reading {
    const { year = '', first, second = '', name } = parts;
    let { month = '', day = '' } = parts;
    if (year.length < 4) return `has a year of two digits; ${REFORMAT}`;
    if (name !== undefined) {
      month = String(MONTHS.findIndex((one) => one.startsWith(name.toLowerCase())) + 1);
      if (month === '0') return `has no English name of a month; ${REFORMAT}`;
    } else if (first !== undefined) {
      // Even 31/01/2026 needs the option. Otherwise --skip-bad would import some days of each month, and leave out the
      // others.
      if (this.#order === undefined) {
        return 'needs --date-order dmy if the day comes first, or --date-order mdy if the month does';
      }
      [day, month] = this.#order === 'dmy' ? [first, second] : [second, first];
    }
    const ms = parseIsoTime(`${year}-${month.padStart(2, '0')}-${day.padStart(2, '0')}`);
    if (!Number.isNaN(ms)) return ms;
    return `is not a day of the calendar${first === undefined ? '' : '; check --date-order'}`;
  }

  #timeOf(dayMs: number, time: RegExpExecArray): Reading {
    const [, hour, minute, second = '0', fraction = '', half, offset = ''] = time;
    let hours = Number(hour);
    if (hours > (half === undefined ? 23 : 12) || Number(minute) > 59 || Number(second) > 59) {
      return 'has an invalid time of day';
    }
    if (half !== undefined) hours = (hours % 12) + (half.toLowerCase() === 'p' ? 12 : 0);
    const clockMs = dayMs + msOf(hours, minute, second) + Number(fraction.padEnd(3, '0').slice(0, 3));
    if (offset !== '') {
      const offsetMs = time[3] === undefined && PERIOD_END.test(offset) ? undefined : offsetOf(offset);
      return offsetMs === undefined ? NO_DATE : clockMs - offsetMs;
    }
    if (this.#zone === undefined) return 'has no time zone; give --time-zone UTC, or a zone such as Europe/Berlin';
    const [instant, other] = instantsOf(clockMs, this.#zone);
    if (instant !== undefined && other === undefined) return instant;
    const fate = instant === undefined ? 'skipped' : 'repeated';
    return `is ${fate} when the clocks change; add its offset to the cell, such as +01:00`;
  }
}

/** Returns the English weekday with which a cell begins, where 0 is Sunday, and the rest of the cell. */
function splitWeekday(cell: string): [weekday: number | undefined, rest: string] {
  const [start = '', word] = LEADING_WORD.exec(cell) ?? [];
  const weekday = WEEKDAYS.findIndex((one) => word !== undefined && one.startsWith(word.toLowerCase()));
  return weekday < 0 ? [undefined, cell] : [weekday, cell.slice(start.length)];
}

function msOf(hours: number, minutes = '0', seconds = '0'): number {
  return ((hours * 60 + Number(minutes)) * 60 + Number(seconds)) * 1000;
}

function offsetOf(text: string): number | undefined {
  const [whole, sign, hours = '0', minutes, seconds] = OFFSET.exec(text) ?? [];
  if (whole === undefined) return undefined;
  return (sign === '-' ? -1 : 1) * msOf(Number(hours), minutes, seconds);
}

/**
 * Returns the instants at which the clocks of a zone show `clockMs`, earliest first. Around a change, there may be none
 * or two.
 */
function instantsOf(clockMs: number, zone: Zone): number[] {
  const [before, after] = [zone(clockMs - DAY_MS), zone(clockMs + DAY_MS)];
  if (before === after) return [clockMs - before];
  return [clockMs - before, clockMs - after].filter((ms) => ms + zone(ms) === clockMs);
}

function zoneOf(timeZone: string): Zone {
  const fixed = offsetOf(timeZone);
  if (fixed !== undefined) return () => fixed;
  let cause: unknown;
  // Intl also accepts abbreviations, but takes BST for Bangladesh instead of British Summer Time.
  if (timeZone.includes('/')) {
    try {
      const format = new Intl.DateTimeFormat('en-US', { timeZone, timeZoneName: 'longOffset' });
      return (ms) => {
        const offsetMs = offsetOf(format.format(ms).replace(/^.*(?=GMT)/, ''));
        assert(offsetMs !== undefined, 'import: Intl has returned no offset');
        return offsetMs;
      };
    } catch (error) {
      cause = error;
    }
  }
  throw new NokvError('NOKV_INVALID', `Cannot use --time-zone: ${shown(timeZone)} is not a zone`, {
    hint: 'Give UTC, a name such as Europe/Berlin, or an offset such as +05:30',
    cause,
  });
}
