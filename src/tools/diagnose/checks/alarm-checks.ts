/** Turns the alarms of nodes into the doctor's findings, one for each kind. The id of a finding is that kind. */

import { formatDuration } from '../../../base/text/units.js';
import type { AlarmText } from '../../../cluster/rpc/messages/alarm-text.js';
import type { Finding } from './diagnosis.js';

/** `cluster` is the value of `--cluster` and the other connection flags. Without it, the findings have no commands. */
export function alarmFindings(alarms: readonly AlarmText[], cluster?: string): Finding[] {
  return [...Map.groupBy(alarms, ({ kind }) => kind)].map(([kind, own]): Finding => {
    const { severity, meaning, help, commands } = own[0] as (typeof own)[number];
    return {
      id: kind,
      severity: severity === 'failure' ? 'error' : 'warning',
      summary: `A node ${meaning}.`,
      evidence: own.map(({ text, ageMs }) => `${text} (for ${formatDuration(ageMs)})`),
      advice: cluster === undefined ? help : withCluster(help, cluster),
      commands: cluster === undefined ? [] : commands.map((command) => `${command} --cluster ${cluster}`),
    };
  });
}

/** Completes the command at the end of an alarm's help with the connection flags. */
function withCluster(help: string, cluster: string): string {
  if (!help.includes(': nokv ')) return help;
  return `${help.replace(/ --cluster ADDRESSES$/, '')} --cluster ${cluster}`;
}
