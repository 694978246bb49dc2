/**
 * Interprets the text that a user has typed or copied from the page. The page shows values without their JSON syntax,
 * so `2026` may be a number or the start of a text, and `2026-01-31 12:00:00Z` a date or a text. The stored data
 * decides between these readings.
 */

import { TEXT_TIME_MS_MAX, timeText } from '../../../base/text/time-text.js';
import { parseTaggedJson } from '../../../tools/decoded-rows/tagged-json.js';
import { parseText } from '../../format/key-format.js';

/** One value that a text can stand for. All properties are tagged JSON. */
export interface Reading {
  readonly json: string;
  /** The bounds of the values of the same type in the encoding `ordered`. Only numbers, dates and texts have them. */
  readonly type?: { readonly from: string; readonly to: string } | undefined;
}

const dateJson = (iso: string): string => JSON.stringify({ $date: iso });

const NUMBERS = { from: '{"$number":"-Infinity"}', to: '{"$number":"Infinity"}' };
const DATES = {
  from: dateJson(timeText(-TEXT_TIME_MS_MAX)),
  to: dateJson(timeText(TEXT_TIME_MS_MAX)),
};
const TEXTS = { from: '""', to: '"\u{10ffff}"' };

/** Returns the JSON that the command line reads from a text. @throws NokvError NOKV_INVALID for malformed JSON */
export const strictJson = (text: string): string => Buffer.from(parseText(text, 'json')).toString();

function valueOf(json: string): [unknown] | undefined {
  try {
    return [parseTaggedJson(json)];
  } catch {
    return undefined;
  }
}

/**
 * Parses a day, or a time with a zone, in ISO 8601 or with a space instead of its T. Returns milliseconds since 1970.
 */
export function parseShownTime(text: string): number | undefined {
  return (valueOf(dateJson(text.trim().replace(' ', 'T')))?.[0] as Date | undefined)?.getTime();
}

/** Returns the valid readings of a text. Its reading as JSON comes first, and the text itself last. */
export function readingsOf(text: string): Reading[] {
  const timeMs = parseShownTime(text);
  const integer = /^(-?(?:0|[1-9]\d*))n?$/.exec(text)?.[1];
  const readings: (Reading | false)[] = [
    { json: text, type: typeof valueOf(text)?.[0] === 'number' ? NUMBERS : undefined },
    integer !== undefined && { json: `{"$bigint":"${integer}"}`, type: NUMBERS },
    /^-?Infinity$/.test(text) && { json: `{"$number":"${text}"}`, type: NUMBERS },
    timeMs !== undefined && { json: dateJson(timeText(timeMs)), type: DATES },
    // Explicit JSON keeps its meaning as a bound, so the text is only a candidate for an exact match.
    { json: JSON.stringify(text), type: /^\s*["'[{]/.test(text) ? undefined : TEXTS },
  ];
  return readings.filter((one): one is Reading => one !== false && valueOf(one.json) !== undefined);
}

/** Returns the texts with line breaks that the table shows as this text. */
export function withLineBreaks(text: string): string[] {
  return text.includes('↵') ? ['\n', '\r\n'].map((end) => text.replaceAll('↵', end)) : [];
}

/** Tests whether the stored keys or index entries contain certain values. */
export interface Probe {
  hasValue(json: string): Promise<boolean>;
  hasBetween(from: string, to: string): Promise<boolean>;
}

/**
 * Returns the JSON of the first reading that is stored, or else of the first one whose type is stored. Without either,
 * the text is read as on the command line.
 * @throws (rejects) as `strictJson`, and the errors of the probe
 */
export async function storedReading(text: string, probe: Probe): Promise<string> {
  const readings = readingsOf(text);
  const exact = [...readings.map(({ json }) => json), ...withLineBreaks(text).map((form) => JSON.stringify(form))];
  if (exact.length === 1 && readings[0]?.type === TEXTS) return readings[0].json;
  for (const json of exact) if (await probe.hasValue(json)) return json;
  for (const { json, type } of readings) {
    if (type !== undefined && (await probe.hasBetween(type.from, type.to))) return json;
  }
  // A number that a double cannot hold, such as the start 1234e567 of a UUID, is valid only as text.
  const json = strictJson(text);
  return valueOf(json) === undefined && readings.at(-1)?.type === TEXTS ? JSON.stringify(text) : json;
}

/**
 * Like `storedReading`, for the key of a new row. `samples` are the JSON of some stored keys. Unlike a range, this
 * tells numbers from bigints, because an application that asks for one does not get the other.
 */
export async function newKeyReading(
  text: string,
  hasKey: (json: string) => Promise<boolean>,
  samples: readonly string[],
): Promise<string> {
  const readings = readingsOf(text).map(({ json }) => json);
  for (const json of readings) if (await hasKey(json)) return json;
  const typeOf = (json: string): string => Object.prototype.toString.call(valueOf(json)?.[0]);
  const types = new Set(samples.map(typeOf));
  const strict = strictJson(text);
  return [strict, ...readings].find((json) => types.has(typeOf(json))) ?? strict;
}
