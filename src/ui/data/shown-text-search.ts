/** Extends the text search of the commands to the forms in which the page shows values, so that a copied cell finds its row. */
import { asBuffer } from '../../base/bytes/bytes.js';
import { unescapeText } from '../../base/text/escaped-text.js';
import { timeText } from '../../base/text/time-text.js';
import { type RowFilter, rowFilter } from '../../transfer/filter/row-filter.js';
import { parseShownTime } from './readings.js';

/** Returns a filter for the rows that contain the text, or a value that the page shows as that text. @throws as `rowFilter` */
export function shownTextFilter(text: string): RowFilter {
  const filters = [...new Set([text, ...storedFormsOf(text)])].flatMap(
    (form) => rowFilter([], form) ?? [],
  );
  const escaped = text.includes('\\') ? unescapeText(text) : undefined;
  const hex = /^((?:[0-9a-f]{2} )+[0-9a-f]{2})(?: …)?$/.exec(text)?.[1];
  const dumped = hex === undefined ? undefined : Buffer.from(hex.replaceAll(' ', ''), 'hex');
  return (key, value) =>
    filters.some((filter) => filter(key, value)) ||
    hasBytes(key, escaped) ||
    hasBytes(value, dumped);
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
    text.replace(/^(-?\d+)n$/, '$1'),
    inner,
    inner.replaceAll('↵', '\n'),
    inner.replaceAll('↵', '\r\n'),
  ];
}
