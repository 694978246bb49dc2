/**
 * The file of a recovery plan: a JSON object with the fields `format`, `plan` and `checksum`. The checksum covers the
 * parsed plan, so an editor or a shell may change the white space, the line ends and the encoding, but nothing else.
 */

import { crc32Of } from '../../../../base/bytes/crc32.js';
import { NokvError } from '../../../../base/errors.js';
import { parseObject } from '../../../../base/files/json-file.js';
import { decodeText } from '../../../../env/input-text.js';
import type { RecoveryPlan } from './plan.js';

const FORMAT = 'nokv-recovery-plan-1';

function checksumOf(plan: unknown): number {
  return crc32Of(new TextEncoder().encode(JSON.stringify(plan)));
}

export function encodePlan(plan: RecoveryPlan): string {
  return `${JSON.stringify({ format: FORMAT, plan, checksum: checksumOf(plan) }, undefined, 2)}\n`;
}

/** `file` names the bytes in errors. @throws NokvError NOKV_INVALID */
export function decodePlan(bytes: Uint8Array, file: string): RecoveryPlan {
  const invalid = (reason: string): NokvError =>
    new NokvError('NOKV_INVALID', `Cannot read the recovery plan ${file}: ${reason}`, {
      hint: 'Write a new one with "nokv recover plan"',
      details: { file },
    });
  const notJson = (): Error => invalid('it is cut off, or is not JSON');
  const { format, plan, checksum } = parseObject(decodeText(bytes, file), notJson);
  if (format !== FORMAT) throw invalid('it is not a plan of this release');
  if (!plan || checksum !== checksumOf(plan)) throw invalid('it has been edited');
  return plan as RecoveryPlan;
}
