/** `--set NAME=VALUE` of `nokv cluster info`. */

import { custom } from '@oclif/core/flags';
import { NokvError } from '../../base/errors.js';
import { parseBytes } from '../../base/text/byte-size.js';
import { LOG_LEVELS } from '../../base/text/log-line.js';
import type { SteeringChange } from '../../library/client/admin/steer.js';

const LEVELS = [...LOG_LEVELS, 'default'] as const;

export const settingFlag = custom<SteeringChange>({
  description:
    'change snapshot-rate or log-level on all nodes, in place of their flags; the value "default" returns to the flags',
  env: 'NOKV_SET_CLUSTER_SETTING',
  helpValue: 'NAME=VALUE',
  parse: (text) => Promise.resolve(parseSetting(text)),
})();

function parseSetting(text: string): SteeringChange {
  const [, kind, value = ''] = /^(snapshot-rate|log-level)=(.+)$/s.exec(text) ?? [];
  if (kind === 'snapshot-rate') return { kind, value: value === 'default' ? value : parseBytes(value) };
  const level = LEVELS.find((one) => one === value);
  if (kind === 'log-level' && level !== undefined) return { kind, value: level };
  throw new NokvError('NOKV_INVALID', `Cannot read the setting "${text}"`, {
    hint: `Write snapshot-rate=SIZE, such as 20MiB or default, or log-level=LEVEL, with one of ${LEVELS.join(', ')}`,
  });
}
