/** Formats the overview of a workdir, with which `nokv stats` begins. */

import { formatBytes, formatCount, formatCountOf } from '../../base/text/units.js';
import type { Mode } from '../../engine/files/mode-file.js';
import type { RowCount, WorkdirOverview } from '../../tools/diagnose/inspect/workdir-overview.js';
import { fieldLines } from '../format/fields.js';

/** `freeBytes` is the free space of the file system, or null if it is unknown. */
export function overviewLines(overview: WorkdirOverview, freeBytes: number | null): string[] {
  const { rows, totalBytes, format, mode, encryption } = overview;
  const free = freeBytes === null ? '' : ` (${formatBytes(freeBytes)} free)`;
  return fieldLines([
    ['rows', rows && rowsText(rows)],
    ['collections', typeof rows === 'object' ? collectionsText(rows) : undefined],
    ['size', `${formatBytes(totalBytes)} on disk${free}`],
    ['format', format === undefined ? undefined : formatText(format, overview)],
    ['mode', mode && modeText(mode)],
    ['encrypted', encryption && `key ${encryption.key_id}, data key ${encryption.data_key_id}`],
    ['in use', useText(overview)],
  ]);
}

function rowsText(rows: RowCount | 'corrupt'): string {
  if (rows === 'corrupt') return 'cannot be counted, because a file is corrupt; run "nokv check"';
  const text = formatCount(rows.count) + (rows.collectionKeys === undefined ? '' : ' outside collections');
  return rows.isExact ? text : `about ${text} ("nokv count" is exact)`;
}

function collectionsText({ collectionKeys, isExact }: RowCount): string | undefined {
  if (collectionKeys === undefined) return undefined;
  return `${isExact ? '' : 'about '}${formatCountOf(collectionKeys, 'stored key')}, including index entries`;
}

function formatText(format: number, { newestFormat: newest, walFormat }: WorkdirOverview): string {
  if (format < newest) return `${format} (the newest is ${newest})`;
  return walFormat > format ? `${format}, with a WAL of format ${walFormat}` : String(format);
}

function modeText({ mode, storeId, clusterId }: Mode): string {
  const store = storeId === undefined ? 'a node' : `store ${storeId}`;
  const member = `${store} of ${clusterId === undefined ? 'a cluster' : `cluster ${clusterId}`}`;
  const meanings: Record<string, string | undefined> = {
    standalone: 'an embedded database',
    preparing: 'a migration has not finished',
    seeded: `${member}, not started yet`,
    cluster: member,
  };
  return Object.hasOwn(meanings, mode) ? `${mode} (${meanings[mode] ?? ''})` : mode;
}

function useText({ state, holder }: WorkdirOverview): string {
  switch (state) {
    case 'running':
      return `yes, by ${holder}`;
    case 'locked':
      return `unknown; the lock names ${holder}, which is not visible from here`;
    case 'stopped':
      return 'no, closed cleanly';
    case 'crashed':
      return 'no, and not closed cleanly; the next open recovers it';
    case 'copied':
      return 'no; this is a copy of a database that was open';
    case 'restoring':
    case 'unreadable':
      return 'no';
  }
}
