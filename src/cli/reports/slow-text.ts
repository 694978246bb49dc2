/** The tables of `nokv slow`. */

import { callerText, HIDDEN_KEY } from '../../base/slow/slow-record.js';
import { formatTime } from '../../base/text/time-text.js';
import { formatBytes, formatCount, formatDuration } from '../../base/text/units.js';
import type { Grouping, ShownRecord, SlowGroup } from '../../tools/diagnose/slow-report.js';
import { right, shortened, type Table } from '../format/table.js';

const KEY_WIDTH = 32;
/** A wait below this share of a request's duration appears only in the JSON output. */
const WAIT_SHARE_MIN = 0.1;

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

function originText({ cause, node, culprit }: SlowGroup): string {
  if (culprit === null) return `on ${node}`;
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

function waitsText({ waits, duration_ms: tookMs, holder, error }: ShownRecord): string {
  const parts = Object.entries(waits)
    .filter(([, ms]) => ms >= WAIT_SHARE_MIN * tookMs)
    .map(([wait, ms]) => {
      const text = `${wait} ${formatDuration(ms)}`;
      return wait === 'lock' && holder !== undefined ? `${text} held by ${callerText(holder)}` : text;
    });
  return [...parts, ...(error === undefined ? [] : [`failed with ${error}`])].join(', ') || '-';
}
