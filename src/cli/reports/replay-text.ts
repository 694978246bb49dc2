/** The output of `nokv backup verify --replay`. */

import type {
  DifferingKey,
  ReplayedStretch,
  ReplayReport,
  UncheckedStretch,
} from '../../backup/replay/replay-report.js';
import { formatCount, formatCountOf } from '../../base/text/units.js';
import { formatKey } from '../format/key-format.js';

const REASONS: Readonly<Record<UncheckedStretch['reason'], string>> = {
  'no-later-backup': 'the log reaches no later full backup',
  unproven: 'its full backup is not proven to have the history of the log',
  damaged: 'a file is corrupt or missing',
  'not-selected': 'not selected',
  'no-log': 'the log ends before the newest full backup',
  backdated: 'the clock may have been set back before the next full backup',
};

interface ReportedStretch {
  from_id: number;
  to_id: number;
  from: string;
  to: string;
  rows: number;
  is_equal: boolean;
  difference: {
    missing: number;
    surplus: number;
    changed: number;
    keys: { kind: DifferingKey['kind']; family: string; key: Uint8Array }[];
  } | null;
}

/** The replay check as --json prints it. */
export interface ReportedReplay {
  stretches: ReportedStretch[];
  unchecked: { from: string; to: string; reason: UncheckedStretch['reason'] }[];
}

function timesOf({ fromMs, toMs }: ReplayedStretch | UncheckedStretch): {
  from: string;
  to: string;
} {
  return { from: new Date(fromMs).toISOString(), to: new Date(toMs).toISOString() };
}

export function reportedReplay({ stretches, unchecked }: ReplayReport): ReportedReplay {
  return {
    stretches: stretches.map(reportedStretch),
    unchecked: unchecked.map((stretch) => ({ ...timesOf(stretch), reason: stretch.reason })),
  };
}

function reportedStretch(stretch: ReplayedStretch): ReportedStretch {
  const { fromId, toId, rows, isEqual, difference } = stretch;
  const head = { from_id: fromId, to_id: toId, ...timesOf(stretch), rows, is_equal: isEqual };
  if (difference === undefined) return { ...head, difference: null };
  const keys = difference.keys.map(({ kind, columnFamily: family, key }) => ({
    kind,
    family,
    key,
  }));
  return { ...head, difference: { ...difference, keys } };
}

export function replayLines({ stretches, unchecked }: ReportedReplay): string[] {
  return [
    ...stretches.flatMap(stretchLines),
    ...unchecked.map(({ from, to, reason }) => `not replayed: ${from} to ${to}: ${REASONS[reason]}`),
  ];
}

function stretchLines(stretch: ReportedStretch): string[] {
  const { from, to, rows, difference } = stretch;
  const head = `replayed backup ${stretch.from_id} to ${stretch.to_id}, ${from} to ${to}`;
  if (stretch.is_equal) return [`${head}: equal, ${formatCountOf(rows, 'row')}`];
  if (difference === null) {
    return [`${head}: DIFFERENT`, '  naming the keys needs room for a second copy in --temp-dir'];
  }
  const { missing, changed, surplus, keys } = difference;
  return [
    `${head}: DIFFERENT`,
    `  ${formatCount(missing)} of ${formatCountOf(rows, 'row')} missing, ${formatCount(changed)} changed, ${formatCount(surplus)} surplus`,
    ...keys.map(({ kind, family, key }) => `  ${kind} in ${family}: ${formatKey(key, 'auto', process.stdout.isTTY)}`),
  ];
}
