/** The reasons why a full backup may not have the history of the change log (bases.ts), and the warnings about them. */

/**
 * The strongest doubt comes first.
 *
 * - foreign: The log has passed the backup without its nonce.
 * - ruled-out: A resuming follower could not tell whether its source has the history of the backup.
 * - unproven: The backup or the log was written by a release that records no evidence.
 * - unreached: The log ends long before the backup.
 * - recent: The log ends shortly before the backup, so a running follower is about to decide.
 */
export const DOUBTS = ['foreign', 'ruled-out', 'unproven', 'unreached', 'recent'] as const;
export type Doubt = (typeof DOUBTS)[number];

const ORIGIN = 'a copy of the cluster, or of a state that the cluster has lost';

export function doubtText(doubt: Doubt, ids: readonly number[]): string {
  const backups = `${ids.length === 1 ? 'backup' : 'backups'} ${ids.join(', ')}`;
  const unproven = `nothing proves that ${backups} and the change log have the same history`;
  const excluded = (reason: string): string =>
    `the change log does not start from ${backups}, because the follower ${reason}; it may be a backup of ${ORIGIN}`;
  switch (doubt) {
    case 'foreign':
      return excluded('has not seen such a backup end in its cluster');
    case 'ruled-out':
      return excluded('could not confirm such a backup when it resumed');
    case 'unproven':
      return `${unproven}, because an earlier release wrote one of them; a restore is wrong if it starts from a backup of ${ORIGIN}`;
    case 'unreached':
    case 'recent':
      return `${unproven}, because the log ends earlier`;
  }
}

export function idsWith(doubts: ReadonlyMap<number, Doubt>, ...kinds: readonly Doubt[]): number[] {
  return [...doubts].filter(([, doubt]) => kinds.includes(doubt)).map(([id]) => id);
}

/** Returns one warning for each of the `kinds` that occurs. */
export function warningsOf(doubts: ReadonlyMap<number, Doubt>, kinds: readonly Doubt[] = DOUBTS): string[] {
  return kinds.flatMap((kind) => {
    const ids = idsWith(doubts, kind);
    return ids.length === 0 ? [] : [doubtText(kind, ids)];
  });
}

/**
 * Returns the warnings about a whole target. They omit a recent backup, because every new backup is one for a few
 * seconds.
 */
export function lastingWarningsOf(doubts: ReadonlyMap<number, Doubt>): string[] {
  return warningsOf(
    doubts,
    DOUBTS.filter((kind) => kind !== 'recent'),
  );
}

/** Combines warnings for a result that has room for one. Returns undefined if there is none. */
export function joinWarnings(...warnings: readonly (string | undefined)[]): string | undefined {
  const given = warnings.filter((warning) => warning !== undefined);
  return given.length === 0 ? undefined : given.join('; also, ');
}
