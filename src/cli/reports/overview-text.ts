/** Formats the overview of a workdir, with which `nokv stats` begins on a terminal. */
import { formatBytes, formatCount } from '../../base/text/units.js';
import type { RowCount, WorkdirOverview } from '../../diagnose/inspect/workdir-overview.js';
import { CLUSTER, type Mode, PREPARING, SEEDED, STANDALONE } from '../../engine/files/mode-file.js';
import { FORMAT_VERSION } from '../../log/format-version.js';
import { fieldLines } from '../format/fields.js';

/** `freeBytes` is the free space of the file system, or null if it is unknown. */
export function overviewLines(overview: WorkdirOverview, freeBytes: number | null): string[] {
  const { rows, totalBytes, format, mode } = overview;
  const free = freeBytes === null ? '' : ` (${formatBytes(freeBytes)} free)`;
  return fieldLines([
    ['rows', rows && rowsText(rows)],
    ['size', `${formatBytes(totalBytes)} on disk${free}`],
    ['format', format === undefined ? undefined : formatText(format)],
    ['mode', mode && modeText(mode)],
    ['in use', useText(overview)],
  ]);
}

function rowsText({ count, isExact }: RowCount): string {
  return isExact ? formatCount(count) : `about ${formatCount(count)} ("nokv count" is exact)`;
}

function formatText(format: number): string {
  return format < FORMAT_VERSION ? `${format} (the newest is ${FORMAT_VERSION})` : String(format);
}

function modeText({ mode, storeId, clusterId }: Mode): string {
  const store = storeId === undefined ? 'a node' : `store ${storeId}`;
  const member = `${store} of ${clusterId === undefined ? 'a cluster' : `cluster ${clusterId}`}`;
  const meanings: Record<string, string | undefined> = {
    [STANDALONE]: 'an embedded database',
    [PREPARING]: 'a migration has not finished',
    [SEEDED]: `${member}, not started yet`,
    [CLUSTER]: member,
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
