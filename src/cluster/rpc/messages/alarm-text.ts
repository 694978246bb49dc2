/** Puts an alarm into words, for doctor, `/health` and the cluster page. */

import { isPdStore, pdMemberOf } from '../pd-region.js';
import { type Alarm, type AlarmKind, type AlarmRule, ruleOf } from './alarms.js';

export interface AlarmText extends Alarm, AlarmRule {
  /** The node that raised the alarm, such as "store 3" or "PD member 1". */
  readonly node: string;
  /** One line with the node, the meaning, the region and the detail. */
  readonly text: string;
  /** The read-only commands that `help` suggests, without the flag `--cluster`. */
  readonly commands: readonly string[];
}

/** The commands that only read, and that doctor may therefore offer for pasting. */
const READ_ONLY_COMMAND =
  /nokv (?:regions explain \d+|regions verify|pd operators|(?:regions|stores)(?! [a-z])|top|space)/g;

const REBUILD_MEMBER =
  'Check the disk of this member. If the alarm stays and the other members are healthy, ' +
  'stop this one, move its workdir away, and start it with --join';

/** The help for a PD member, where that of the rule suggests a command for a store or a data region. */
const MEMBER_HELP: ReadonlyMap<string, string> = new Map<AlarmKind, string>([
  ['corrupt-replica', REBUILD_MEMBER],
  ['corrupt-store', REBUILD_MEMBER],
  ['replica-mismatch', REBUILD_MEMBER],
  ['lost-replica', 'Start the member that has lost its disk with --join'],
  ['duplicate-store', 'Stop the process that should not run'],
  ['disk-full', 'Free or add disk space. The member then resumes by itself'],
  ['disk-slow', 'Check the disk of this member'],
  ['disk-error', 'Check the disk of this member, and the kernel log of its machine'],
]);

export const nodeNameOf = (storeId: number): string =>
  isPdStore(storeId) ? `PD member ${pdMemberOf(storeId)}` : `store ${storeId}`;

/** The placeholders REGION and STORE in the help of the rule are replaced by the ids. */
function alarmText(storeId: number, alarm: Alarm): AlarmText {
  const rule = ruleOf(alarm.kind);
  const node = nodeNameOf(storeId);
  const hasRegion = alarm.regionId !== 0 && !isPdStore(storeId);
  const help =
    (isPdStore(storeId) ? MEMBER_HELP.get(alarm.kind) : undefined) ??
    rule.help.replaceAll('REGION', hasRegion ? String(alarm.regionId) : '$&').replace(/\bSTORE\b/g, String(storeId));
  const text = `${node} ${rule.meaning}${hasRegion ? ` (region ${alarm.regionId})` : ''}: ${alarm.detail}`;
  return { ...alarm, ...rule, node, text, help, commands: help.match(READ_ONLY_COMMAND) ?? [] };
}

/** Returns the texts of a node's alarms: failures first, and the oldest first among those of one severity. */
export function alarmTexts(storeId: number, alarms: readonly Alarm[] = []): AlarmText[] {
  const rank = ({ severity }: AlarmText): number => Number(severity !== 'failure');
  return alarms.map((alarm) => alarmText(storeId, alarm)).sort((a, b) => rank(a) - rank(b) || b.ageMs - a.ageMs);
}
