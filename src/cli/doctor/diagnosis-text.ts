/** Formats a diagnosis as text. Suggested commands are never wrapped, so that they can be copied. */
import chalk from 'chalk';
import { harmless } from '../../base/text/harmless-text.js';
import { fold, LINE_WIDTH } from '../format/fold.js';
import { formatCountOf } from '../../base/text/units.js';
import { type Diagnosis, type Finding, SEVERITIES } from '../../diagnose/checks/diagnosis.js';

const LABEL_WIDTH = 9;
const COLORS = { error: 'red', warning: 'yellow', note: 'cyan' } as const;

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
    ...findings.flatMap((finding) => ['', ...findingLines(finding, mayColor)]),
    '',
    [diagnosis.is_healthy ? 'healthy' : 'not healthy', ...counts].join(', '),
  ];
}

function findingLines(finding: Finding, mayColor: boolean): string[] {
  const { id, severity, summary, evidence, advice, commands } = finding;
  const head = labelled(severity.toUpperCase(), `${id}: ${summary}`);
  const [, prose = advice, command] = /^(.*?:) (nokv .*)$/.exec(advice) ?? [];
  const hasOwnLine = command !== undefined && !commands.includes(command);
  return [
    ...head.map((line) => (mayColor ? chalk[COLORS[severity]](line) : line)),
    ...evidence.flatMap((line) => labelled('  seen', line)),
    ...labelled('  do', prose),
    ...(hasOwnLine ? labelled('', command, Infinity) : []),
    ...commands.flatMap((line) => labelled('  run', line, Infinity)),
  ];
}

function labelled(label: string, text: string, width = LINE_WIDTH - LABEL_WIDTH): string[] {
  return fold(harmless(text), width).map(
    (line, i) => (i === 0 ? label : '').padEnd(LABEL_WIDTH) + line,
  );
}
