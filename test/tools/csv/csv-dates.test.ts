/** Tests the dates and the empty cells of CSV files. */

import { afterAll, expect, it, vi } from 'vitest';
import { Columns } from '../../../src/tools/csv/columns.js';
import { DateReader } from '../../../src/tools/csv/dates.js';
import type { CsvOptions } from '../../../src/tools/json-lines/import-format.js';

// A result that used the zone of the machine would be wrong by more than half a day.
vi.stubEnv('TZ', 'Pacific/Chatham');
afterAll(() => void vi.unstubAllEnvs());

const BERLIN = { timeZone: 'Europe/Berlin' };

it.each<[string, string, CsvOptions?]>([
  ['2026-01-31', '2026-01-31T00:00Z'],
  ['2026/2/1', '2026-02-01T00:00Z', { dateOrder: 'dmy' }],
  ['0099-01-02', '0099-01-02T00:00Z'],
  ['29-Feb-2024', '2024-02-29T00:00Z'],
  ['September 3, 2026', '2026-09-03T00:00Z'],
  ['01.02.2026', '2026-02-01T00:00Z', { dateOrder: 'dmy' }],
  ['1/2/2026 12:05 AM', '2026-01-02T00:05Z', { dateOrder: 'mdy', timeZone: 'UTC' }],
  ['1/2/2026, 12:05:09\u202fpm', '2026-01-02T06:35:09Z', { dateOrder: 'mdy', timeZone: '+05:30' }],
  ['2026-01-31T12:00:00.5Z', '2026-01-31T12:00:00.500Z', BERLIN],
  ['2026-01-31 12:00:00.123999+01', '2026-01-31T11:00:00.123Z'],
  ['2026-01-31 1:00 PM -0330', '2026-01-31T16:30Z'],
  ['2026-07-01', '2026-06-30T22:00Z', BERLIN],
  ['2026-03-29 01:59', '2026-03-29T00:59Z', BERLIN],
  ['2026-03-29 03:00', '2026-03-29T01:00Z', BERLIN],
  ['1843-07-01 00:53:28', '1843-07-01T00:00Z', BERLIN],
  ['2026-01-31 12:00', '2026-01-31T12:00Z', { timeZone: 'Europe/London' }],
  ['2018-11-04', '2018-11-04T03:00Z', { timeZone: 'America/Sao_Paulo' }],
  ['Saturday, January 31, 2026', '2026-01-31T00:00Z'],
  ['Tues. 30 Dec 1969', '1969-12-30T00:00Z'],
  ['Sun 01/02/2026', '2026-02-01T00:00Z', { dateOrder: 'dmy' }],
  ['Sat, 31 Jan 2026 23:30:00 -0500', '2026-02-01T04:30Z'],
  ['Sat Jan 31 2026 12:00:00 GMT+0845 (Australian Central Western Standard Time)', '2026-01-31T03:15Z'],
  ['Sun Feb  1 12:00:00 UTC 2026', '2026-02-01T12:00Z'],
  ['Sat Jan 31 12:00:00 2026', '2026-01-31T11:00Z', BERLIN],
  ['Saturday, January 31, 2026 at 1:30 PM GMT-8', '2026-01-31T21:30Z'],
  ['2026/01/31 1:30:00 PM GMT+1', '2026-01-31T12:30Z'],
  ['2026-01-31 12:00 +5:30', '2026-01-31T06:30Z'],
  ['2026-01-31 12:00:00-5', '2026-01-31T17:00Z'],
])('reads %s as %s', (cell, expected, options = {}) => {
  expect(new DateReader(options).read(cell)).toBe(Date.parse(expected));
});

it.each<[string, string, CsvOptions?]>([
  ['01/02/2026', '--date-order dmy'],
  ['31/01/2026', '--date-order dmy'],
  ['31/01/2026', 'check --date-order', { dateOrder: 'mdy' }],
  ['1/2/26', 'two digits', { dateOrder: 'mdy' }],
  ['46053,5', 'is a number'],
  ['2026-02-29', 'not a day'],
  ['2026-13-01', 'not a day'],
  ['3 Okt 2026', 'name of a month'],
  ['2026-01-311', 'not a date'],
  ['2026-01-31 12:00', '--time-zone UTC'],
  ['2026-01-31 12:00 EST', 'not a date', BERLIN],
  ['2026-01-31 13:00 PM', 'invalid time', BERLIN],
  ['2026-03-29 02:30', 'skipped', BERLIN],
  ['2026-10-25 02:30', 'repeated', BERLIN],
  ['Friday, January 31, 2026', 'weekday'],
  ['Sun 01/02/2026', 'its date; check --date-order', { dateOrder: 'mdy' }],
  ['Sat Jan 31 12:00:00 CET 2026', 'not a date', BERLIN],
  ['2026-01-31 12:00 (Pacific Time)', 'not a date', BERLIN],
  ['2026-01-31 12:00 +130', 'not a date'],
  ['2026-01-31 9:00-5:00', 'not a date'],
])('refuses %s with "%s"', (cell, expected, options = {}) => {
  expect(new DateReader(options).read(cell)).toEqual(expect.stringContaining(expected));
});

it.each(['Mars/Olympus', 'BST', ''])('refuses the zone "%s"', (timeZone) => {
  expect(() => new DateReader({ timeZone })).toThrow('is not a zone');
});

it('writes a date as each encoding stores it, and an empty text as null only on request', () => {
  const iso = '2026-01-31T00:00:00.000Z';
  const rowOf = (isKeyJson: boolean, hasKeyDates: boolean, hasValueDates: boolean, isEmptyNull: boolean): unknown => {
    const options: CsvOptions = { keyColumns: ['day'], types: [['day', 'date']], isEmptyNull };
    const columns = new Columns(['day', 'note'], options, { isKeyJson, hasKeyDates, hasValueDates }, '');
    return JSON.parse(columns.lineOf(['2026-01-31', '']));
  };
  expect(rowOf(false, false, true, false)).toEqual({
    key: iso,
    value: { day: { $date: iso }, note: '' },
  });
  expect(rowOf(true, true, false, true)).toEqual({
    key: { $date: iso },
    value: { day: iso, note: null },
  });
});
