/** Formats the result of `nokv find` as text. */

import { formatTime } from '../../base/text/time-text.js';
import { formatBytes } from '../../base/text/units.js';
import type { KeyHistory } from '../../engine/inspect/key-history.js';
import type { FoundVersion } from '../../tools/diagnose/inspect/find-key.js';
import type { KeyInCluster } from '../../tools/diagnose/inspect/key-in-cluster.js';
import { formatRange, type KeyFormat } from '../format/key-format.js';
import { type Column, right, type Row } from '../format/table.js';

const ANSWERS: Readonly<Record<KeyHistory['reader_sees'], string>> = {
  value: 'a reader sees the visible one',
  nothing: 'a reader sees nothing',
  unknown: 'what a reader sees is in doubt: something cannot be read',
};

export function familyLine({ family, reader_sees: sees }: Omit<KeyHistory, 'versions'>, key: string): string {
  return `${key} in ${family}: ${ANSWERS[sees]}`;
}

export const VERSION_COLUMNS: readonly Column[] = [right('SEQ'), 'WHAT', 'STATE', 'WHERE'];

export function versionCells(one: FoundVersion, format: KeyFormat): Row {
  const { kind, state, hidden_by: hiddenBy, seq, value_bytes: bytes } = one;
  const what = bytes === null ? kind : `${kind} ${formatBytes(bytes)}`;
  const why = hiddenBy === null ? state : `${state} by ${hiddenBy}`;
  return [seq, what, why, placeText(one, format)];
}

function placeText(one: FoundVersion, format: KeyFormat): string {
  const { file, offset, level, block, origin, value_log: value } = one;
  const parts: string[] = [];
  if (level === null) {
    parts.push(`${file} at ${offset ?? 0}`);
    if (one.is_in_memory) parts.push('in memory after an open');
  } else {
    parts.push(`L${level} ${file}${block === null ? '' : ` block ${block}`}`);
    if (origin !== null) parts.push(originText(origin));
  }
  if (value !== null) {
    parts.push(`value ${value.file} at ${value.offset}${value.is_sound ? '' : ', DAMAGED'}`);
  }
  if (one.key_range !== null) {
    parts.push(`keys ${formatRange(one.key_range, format, process.stdout.isTTY)}`);
  }
  if (one.written_at_ms !== null) parts.push(`written ${formatTime(one.written_at_ms)}`);
  else if (one.version !== one.seq) parts.push(`version ${one.version}`);
  if (one.expires_at_ms !== null) parts.push(`expires ${formatTime(one.expires_at_ms)}`);
  return parts.join('; ');
}

/** The maximum number of compaction inputs to list as the origin of a table. */
const TABLES_NAMED_MAX = 4;

function originText({ how, at_ms: at, from_tables: from }: NonNullable<FoundVersion['origin']>): string {
  const named = from.slice(0, TABLES_NAMED_MAX).map((one) => String(one).padStart(5, '0'));
  const more = from.length > TABLES_NAMED_MAX ? ` and ${from.length - TABLES_NAMED_MAX} more` : '';
  const source = from.length === 0 ? '' : ` from ${named.join(', ')}${more}`;
  return `${how} ${formatTime(at)}${source}`;
}

export function clusterLines(cluster: KeyInCluster, showKey: (key: Uint8Array) => string): string[] {
  const { region, locks, raft_log: changes, store_id: store } = cluster;
  const where =
    region === null
      ? `store ${store} has no region with the key`
      : `region   ${region.id} on store ${store}, applied up to entry ${region.applied_index}`;
  return [
    where,
    ...locks.map((lock) => {
      const primary = showKey(lock.primary_key);
      const until = formatTime(lock.overdue_at_ms);
      const transaction = `transaction ${lock.start}, ${lock.outcome}; primary ${primary}`;
      return `lock     ${lock.family}: ${lock.kind} of ${transaction}, overdue from ${until}`;
    }),
    ...(locks.length === 0 ? ['lock     none'] : []),
    ...changes.map(({ family, kind, index, file, offset, is_applied: isApplied }) => {
      const state = isApplied ? '' : ', not applied yet';
      return `raft log ${family}: ${kind} in entry ${index}, ${file} at ${offset}${state}`;
    }),
  ];
}
