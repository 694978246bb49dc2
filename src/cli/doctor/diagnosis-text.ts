/** Formats a diagnosis as text. Suggested commands are never wrapped, so that they can be copied. */

import chalk from 'chalk';
import { harmless } from '../../base/text/harmless-text.js';
import { formatCountOf, formatDuration } from '../../base/text/units.js';
import { type Diagnosis, type Finding, SEVERITIES } from '../../tools/diagnose/checks/diagnosis.js';
import { fold, LINE_WIDTH } from '../format/fold.js';

const LABEL_WIDTH = 9;
const COLORS = { error: 'red', warning: 'yellow', note: 'cyan' } as const;
const UNKNOWN_LAG = {
  workdir: 'not recorded',
  cluster: 'not reported by any follower since the stores started',
  process: 'not known to this process',
} as const;

/** Colors are used only if `mayColor` is true and the terminal supports them. */
export function diagnosisLines(diagnosis: Diagnosis, mayColor: boolean): string[] {
  const { kind, target, overview, findings } = diagnosis;
  const counts = SEVERITIES.flatMap((severity) => {
    const { length } = findings.filter((finding) => finding.severity === severity);
    return length === 0 ? [] : [formatCountOf(length, severity)];
  });
  return [
    ...labelled(kind, target, Infinity),
    ...labelled('', overview),
    ...backupLines(diagnosis, mayColor),
    ...findings.flatMap((finding) => ['', ...findingLines(finding, mayColor)]),
    '',
    [diagnosis.is_healthy ? 'healthy' : 'not healthy', ...counts].join(', '),
  ];
}

/** Returns the lines about the last full backup and the change log, or none if the target cannot tell. */
export function backupLines({ kind, backups }: Diagnosis, mayColor: boolean): string[] {
  if (backups === undefined) return [];
  const { last_full_age_ms: ageMs, log_lag_ms: lagMs, notice } = backups;
  const [prose, command] = splitCommand(notice ?? `last full backup ${ageText(ageMs ?? 0, 'ago')}`);
  const full = labelled('backup', prose);
  const log = lagMs === null ? UNKNOWN_LAG[kind] : ageText(lagMs, 'behind');
  return [
    ...full.map((line) => (mayColor && notice !== null ? chalk[COLORS.note](line) : line)),
    ...(command === undefined ? [] : labelled('', command, Infinity)),
    ...labelled('log', `change log ${log}`),
  ];
}

function ageText(ms: number, word: string): string {
  if (ms >= 0) return `${formatDuration(ms)} ${word}`;
  return `dated ${formatDuration(-ms)} in the future; a clock is or was wrong`;
}

function findingLines(finding: Finding, mayColor: boolean): string[] {
  const { id, severity, summary, evidence, advice, commands } = finding;
  const head = labelled(severity.toUpperCase(), `${id}: ${summary}`);
  const [prose, command] = splitCommand(advice);
  const hasOwnLine = command !== undefined && !commands.includes(command);
  return [
    ...head.map((line) => (mayColor ? chalk[COLORS[severity]](line) : line)),
    ...evidence.flatMap((line) => labelled('  seen', line)),
    ...labelled('  do', prose),
    ...(hasOwnLine ? labelled('', command, Infinity) : []),
    ...commands.flatMap((line) => labelled('  run', line, Infinity)),
  ];
}

/** Separates the command that ends a text after a colon. A folded command could not be pasted. */
function splitCommand(text: string): [prose: string, command: string | undefined] {
  const [, prose = text, command] = /^(.*?:) (nokv .*)$/.exec(text) ?? [];
  return [prose, command];
}

function labelled(label: string, text: string, width = LINE_WIDTH - LABEL_WIDTH): string[] {
  return fold(harmless(text), width).map((line, i) => (i === 0 ? label : '').padEnd(LABEL_WIDTH) + line);
}
