/** The tables and notes of `nokv slow`. */

import { KEPT_MS } from '../../base/slow/slow-log.js';
import { callerText, HIDDEN_KEY } from '../../base/slow/slow-record.js';
import { formatTime } from '../../base/text/time-text.js';
import { formatBytes, formatCount, formatCountOf, formatDuration } from '../../base/text/units.js';
import type { Grouping, ShownRecord, SlowGroup, SlowReport } from '../../tools/diagnose/slow-report.js';
import { right, shortened, type Table } from '../format/table.js';

const KEY_WIDTH = 32;
/** A wait below this share of a request's duration appears only in the JSON output. */
const WAIT_SHARE_MIN = 0.1;
/** If more nodes have restarted, the note names only the latest one. */
const STARTS_NAMED_MAX = 3;

export function groupTable(groups: readonly SlowGroup[], by: Grouping): Table {
  return {
    columns: [by.toUpperCase(), ...['COUNT', 'TOTAL', 'LONGEST', 'SIZE'].map(right), 'MOSTLY'],
    rows: groups.map((group) => [
      group.name ?? '-',
      formatCount(group.count),
      formatDuration(group.total_ms),
      formatDuration(group.duration_ms),
      formatBytes(group.total_bytes),
      by === 'cause' ? originText(group) : `${group.cause} ${originText(group)}`,
    ]),
  };
}

function originText({ name, cause, node, culprit }: SlowGroup): string {
  if (culprit === null || (cause === 'size' && culprit === name)) return `on ${node}`;
  return `on ${node}, ${cause === 'lock' ? 'held by' : 'from'} ${culprit}`;
}

export function recordTable(records: readonly ShownRecord[]): Table {
  return {
    columns: ['TIME', 'NODE', 'CALL', ...['COUNT', 'TOOK', 'SIZE'].map(right), 'CLIENT', 'KEY', 'WAITED FOR'],
    rows: records.map((record) => [
      formatTime(record.time_ms).replace(/\.\d+Z$/, 'Z'),
      record.node,
      record.call,
      formatCount(record.count),
      formatDuration(record.duration_ms),
      record.bytes === 0 ? '-' : formatBytes(record.bytes),
      callerText(record) ?? '-',
      record.is_key_hidden === true ? HIDDEN_KEY : shortened(record.key ?? '-', KEY_WIDTH),
      waitsText(record),
    ]),
  };
}

/** Returns the notes that say where the records cover less or more than the last `sinceMs`. */
export function coverageNotes({ nodes, records }: SlowReport, sinceMs: number): string[] {
  const notes = sinceMs > KEPT_MS ? [`Records are kept for ${formatDuration(KEPT_MS)}.`] : [];
  const young = nodes.flatMap(({ node, uptime_ms: ms }) =>
    ms !== null && ms < Math.min(sinceMs, KEPT_MS) ? [{ node, ms }] : [],
  );
  if (young.length > 0) notes.push(`Records begin with the last start: ${startsText(young)}.`);
  const earlier = records.filter((record) => record.has_earlier_requests === true).length;
  if (earlier > 0) {
    notes.push(
      `The figures of ${formatCountOf(earlier, 'record')} include requests from up to ten minutes before --since.`,
    );
  }
  return notes;
}

function startsText(starts: readonly { readonly node: string; readonly ms: number }[]): string {
  if (starts.length <= STARTS_NAMED_MAX) {
    return starts.map(({ node, ms }) => `${node} ${formatDuration(ms)} ago`).join(', ');
  }
  const latest = starts.reduce((a, b) => (b.ms < a.ms ? b : a));
  return `${startsText([latest])}, and ${starts.length - 1} other nodes before that`;
}

function waitsText({ waits, duration_ms: tookMs, holder, error }: ShownRecord): string {
  const parts = Object.entries(waits)
    .filter(([, ms]) => ms >= WAIT_SHARE_MIN * tookMs)
    .map(([wait, ms]) => {
      const text = `${wait} ${formatDuration(ms)}`;
      return wait === 'lock' && holder !== undefined ? `${text} held by ${callerText(holder)}` : text;
    });
  return [...parts, ...(error === undefined ? [] : [`failed with ${error}`])].join(', ') || '-';
}
