/** What `nokv doctor` reports, in the shape that --json prints. docs/operations/doctor.md lists the findings. */

import { NokvError } from '../../../base/errors.js';
import { formatCount } from '../../../base/text/units.js';
import type { BackupStatus } from './backup-status.js';

/** Ordered from most to least severe. A note does not change the exit status. */
export const SEVERITIES = ['error', 'warning', 'note'] as const;

export interface Finding {
  /** A stable identifier that scripts can rely on. */
  readonly id: string;
  readonly severity: (typeof SEVERITIES)[number];
  readonly summary: string;
  readonly evidence: readonly string[];
  readonly advice: string;
  /** Complete POSIX shell commands, without placeholders. */
  readonly commands: readonly string[];
}

export interface Diagnosis {
  readonly kind: 'workdir' | 'process' | 'cluster';
  /** The path or the address. */
  readonly target: string;
  /** A one-line description of the target. */
  readonly overview: string;
  readonly is_healthy: boolean;
  readonly findings: readonly Finding[];
  /** Absent if the target cannot tell, as with the workdir of a node. */
  readonly backups?: BackupStatus | undefined;
}

/** The result of one check. It becomes a finding only if it has evidence. */
export type Candidate = Omit<Finding, 'commands'> & Partial<Pick<Finding, 'commands'>>;

const EVIDENCE_LINES_MAX = 10;

/** `results` has one entry per check, which is undefined or has no evidence if the check found nothing. */
export function diagnosisOf(
  subject: Pick<Diagnosis, 'kind' | 'target' | 'overview' | 'backups'>,
  results: readonly (Candidate | undefined)[],
): Diagnosis {
  const findings = results
    .filter((finding) => finding !== undefined)
    .filter(({ evidence }) => evidence.length > 0)
    .map((one) => ({ ...one, evidence: firstLines(one.evidence), commands: one.commands ?? [] }))
    .sort((a, b) => SEVERITIES.indexOf(a.severity) - SEVERITIES.indexOf(b.severity));
  return {
    ...subject,
    is_healthy: findings.every(({ severity }) => severity === 'note'),
    findings,
  };
}

function firstLines(lines: readonly string[]): readonly string[] {
  const more = lines.length - EVIDENCE_LINES_MAX;
  return more > 1 ? [...lines.slice(0, EVIDENCE_LINES_MAX), `and ${formatCount(more)} more`] : lines;
}

/** The error codes of findings that get the same exit status as in `nokv check`. */
const CODES: Readonly<Record<string, NokvError['code']>> = {
  damage: 'NOKV_CORRUPTION',
  'newer-format': 'NOKV_FORMAT',
};

/** Returns the error that the command fails with, or undefined if there are only notes. */
export function errorOf({ findings }: Diagnosis): NokvError | undefined {
  const ids = findings.filter(({ severity }) => severity !== 'note').map(({ id }) => id);
  if (ids[0] === undefined) return undefined;
  return new NokvError(CODES[ids[0]] ?? 'NOKV_UNHEALTHY', `Not healthy: ${[...new Set(ids)].join(', ')}`, {
    hint: 'Each finding says what to do',
    details: { findings: ids.length },
  });
}
