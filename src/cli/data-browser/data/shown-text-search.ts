/**
 * Extends the text search of the commands to the forms in which the page shows values, so that a copied cell finds its
 * row.
 */

import { asBuffer } from '../../../base/bytes/bytes.js';
import { unescapeText } from '../../../base/text/escaped-text.js';
import { timeText } from '../../../base/text/time-text.js';
import { type RowFilter, rowFilter } from '../../../tools/filter/row-filter.js';
import { isContainer } from '../../../tools/filter/text-search.js';
import { parseShownTime, withLineBreaks } from './readings.js';
import { plainValue } from './value-text.js';

type Test = (value: unknown) => boolean;

/**
 * Returns a filter for the rows that contain the text, or a value that the page shows as that text. @throws as
 * `rowFilter`
 */
export function shownTextFilter(text: string): RowFilter {
  const filters = [...new Set([text, ...storedFormsOf(text)])].flatMap((form) => rowFilter([], form) ?? []);
  const escaped = text.includes('\\') ? unescapeText(text) : undefined;
  const isLeaf = leafTestOf(text);
  return (key, value) => {
    if (filters.some((filter) => filter(key, value)) || hasBytes(key, escaped)) return true;
    if (isLeaf === undefined || !someLeaf(value, isLeaf)) return false;
    // A value that is shown as text has no hexadecimal digits to copy.
    return !(value instanceof Uint8Array) || plainValue(value).form === 'bytes';
  };
}

/**
 * Returns a test for the values that the search of the commands leaves out: constants, bigints with their n, and bytes
 * in hexadecimal.
 */
function leafTestOf(text: string): Test | undefined {
  if (/^(?:true|false|null|undefined)$/.test(text)) return (leaf) => String(leaf) === text;
  if (/^-?\d+n$/.test(text)) return (leaf) => typeof leaf === 'bigint' && `${leaf}n`.endsWith(text);
  const hex = /^((?:[0-9a-f]{2} )+[0-9a-f]{2})(?: …)?$/.exec(text)?.[1];
  if (hex === undefined) return undefined;
  const bytes = Buffer.from(hex.replaceAll(' ', ''), 'hex');
  return (leaf) => leaf instanceof Uint8Array && hasBytes(leaf, bytes);
}

/** Visits each container once, so a cycle ends. */
function someLeaf(value: unknown, test: Test): boolean {
  const containers = new Set<object>([[value]]);
  for (const container of containers) {
    const properties: Iterable<unknown> =
      container instanceof Map || container instanceof Set ? container.values() : Object.values(container);
    for (const property of properties) {
      if (isContainer(property)) containers.add(property);
      else if (test(property)) return true;
    }
  }
  return false;
}

function hasBytes(whole: unknown, part: Uint8Array | undefined): boolean {
  if (part === undefined) return false;
  if (typeof whole === 'string') return Buffer.from(whole).includes(asBuffer(part));
  return whole instanceof Uint8Array && asBuffer(whole).includes(asBuffer(part));
}

/** Reverses what the table and the panel do to a value for display. */
function storedFormsOf(text: string): string[] {
  const timeMs = text.includes(':') ? parseShownTime(text) : undefined;
  // The page cuts long text, and puts some text in quotes.
  const inner = text.replace(/^"(.+)"$/s, '$1').replace(/(?<=.)…$/s, '');
  return [
    timeMs === undefined ? text.replace(/(\d\d-\d\d) (?=\d)/, '$1T') : timeText(timeMs),
    inner,
    ...withLineBreaks(inner),
  ];
}
