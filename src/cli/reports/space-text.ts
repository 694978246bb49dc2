/** Formats the result of `nokv space` as text. */

import { readableKey } from '../../base/text/escaped-text.js';
import { formatBytes, formatDuration, formatPercent } from '../../base/text/units.js';
import type { StoreAnswers } from '../../tools/diagnose/cluster-inspector.js';
import type { SpaceAction, WorkdirSpace } from '../../tools/diagnose/inspect/workdir-space.js';
import { right, shortened, type Table } from '../format/table.js';

const COLLECTIONS_SHOWN = 10;
const NAME_WIDTH = 48;
export const LABEL_WIDTH = 'TOTAL ON DISK  '.length;

const orDash = (bytes: number | null): string => (bytes === null ? '-' : formatBytes(bytes));

/** `scope` says what the total of a cluster covers. A workdir has none, and shows its free space instead. */
export function totalLines(space: WorkdirSpace, scope?: string): string[] {
  const { total_bytes: total, history_bytes: history = 0, history_window_ms: windowMs } = space;
  const where = scope === undefined ? `, free ${orDash(space.free_bytes)}` : ` ${scope}`;
  const first = `TOTAL ON DISK  ${formatBytes(total)} (${total} bytes)${where}`;
  if (windowMs === undefined) return [first];
  return [
    first,
    `HISTORY        ${formatBytes(history)} (${formatPercent(history, total)}) for a window of ${formatDuration(windowMs)}; ` +
      '"nokv cluster history" changes it',
  ];
}

export function storesTable(answers: StoreAnswers<WorkdirSpace>['answers']): Table {
  return {
    columns: ['STORE', ...['ON DISK', 'FREE', 'LIVE', 'HISTORY', 'COMPACT RETURNS'].map((name) => right(name))],
    rows: answers.map(({ storeId, report }) => {
      const live = report.categories.filter(({ category }) => category.startsWith('live_'));
      const compact = report.actions.find(({ action }) => action === 'compact --cluster');
      const liveBytes = live.reduce((sum, { bytes }) => sum + bytes, 0);
      const sizes = [report.total_bytes, report.free_bytes, liveBytes, report.history_bytes, compact?.returns_bytes];
      return [String(storeId), ...sizes.map((bytes) => orDash(bytes ?? null))];
    }),
  };
}

export function categoriesTable({ categories, total_bytes: total }: WorkdirSpace): Table {
  return {
    columns: ['WHAT', right('SIZE'), right('SHARE'), ''],
    rows: categories
      .filter(({ bytes }) => bytes > 0)
      .map(({ category, bytes, note }) => [
        category.replaceAll('_', ' '),
        formatBytes(bytes),
        formatPercent(bytes, total),
        note,
      ]),
  };
}

export function collectionsTable({ collections = [] }: WorkdirSpace): Table {
  return {
    columns: ['COLLECTION', right('LIVE'), right('GARBAGE')],
    rows: collections
      .slice(0, COLLECTIONS_SHOWN)
      .map((one) => [
        shortened(readableKey(Buffer.from(one.name)), NAME_WIDTH),
        formatBytes(one.live_bytes),
        formatBytes(one.garbage_bytes),
      ]),
  };
}

export function actionsTable({ actions }: WorkdirSpace): Table {
  return {
    columns: ['ACTION', right('RETURNS'), ''],
    rows: actions
      .filter(({ returns_bytes: bytes }) => bytes > 0)
      .map(({ action, returns_bytes: bytes, note }) => [action, formatBytes(bytes), note]),
  };
}

/** The flags with which the advice names its target, such as "--workdir ./data". */
export interface AdviceTarget {
  readonly workdir: string;
  readonly cluster: string;
}

/** Names the commands of the action that returns most. It returns no lines if no command would free anything. */
export function adviceLines({ actions }: WorkdirSpace, target: AdviceTarget): string[] {
  const [best] = actions
    .filter(({ action, returns_bytes: bytes }) => action !== 'open' && bytes > 0)
    .toSorted((a, b) => b.returns_bytes - a.returns_bytes);
  if (best === undefined) return [];
  const [what, ...commands] = stepsOf(best, target);
  return [`To free most, ${what}:`, ...commands.map((command) => `  nokv ${command}`)];
}

function stepsOf({ action, note }: SpaceAction, { workdir, cluster }: AdviceTarget): string[] {
  if (action === 'compact --cluster') return ['run', `compact ${cluster}`];
  if (action === 'cluster history 1m') {
    return [
      'discard the history for good, and compact three minutes later',
      `${action} ${cluster}`,
      `compact ${cluster}`,
    ];
  }
  if (action === 'compact') return ['call db.compact(), or stop your program and run', `compact ${workdir}`];
  const first = note.startsWith('after compact') ? [`compact ${workdir}`] : [];
  return ['stop your program and run', ...first, `${action} ${workdir}`];
}
