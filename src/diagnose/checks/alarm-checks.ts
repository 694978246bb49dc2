/** Turns the alarms of nodes into the doctor's findings, one for each kind. The id of a finding is that kind. */
import type { AlarmSurvey } from '../survey.js';
import { formatDuration } from '../../base/text/units.js';
import type { Finding } from './diagnosis.js';

/** `cluster` is the value of `--cluster` and the other connection flags. Without it, the findings have no commands. */
export function alarmFindings(alarms: readonly AlarmSurvey[], cluster?: string): Finding[] {
  return [...new Set(alarms.map(({ kind }) => kind))].map((kind): Finding => {
    const own = alarms.filter((alarm) => alarm.kind === kind);
    const { severity, meaning, help, commands } = own[0] as AlarmSurvey;
    return {
      id: kind,
      severity: severity === 'failure' ? 'error' : 'warning',
      summary: `A node ${meaning}.`,
      evidence: own.map(({ text, ageMs }) => `${text} (for ${formatDuration(ageMs)})`),
      advice: cluster === undefined ? help : withCluster(help, cluster),
      commands:
        cluster === undefined ? [] : commands.map((command) => `${command} --cluster ${cluster}`),
    };
  });
}

/** Completes the command at the end of an alarm's help with the connection flags. */
function withCluster(help: string, cluster: string): string {
  if (!help.includes(': nokv ')) return help;
  return `${help.replace(/ --cluster ADDRESSES$/, '')} --cluster ${cluster}`;
}
