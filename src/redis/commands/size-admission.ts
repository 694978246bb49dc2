/** How the size limit (size-limit.ts) treats each command: whether it adds data, and which keys it uses. */

import type { SizeLimit } from '../cache/size-limit.js';
import type { Client, Entry } from '../client.js';
import { keyArguments } from '../key-positions.js';
import { RedisError } from '../protocol/reply.js';
import { rowKeyOf } from '../rows/row-keys.js';

export const OUT_OF_MEMORY = new RedisError("OOM command not allowed when used memory > 'maxmemory'.");

/** These commands do not count as an access for eviction, as in Redis. */
const NO_TOUCH: ReadonlySet<string> = new Set([
  'exists',
  'type',
  'ttl',
  'pttl',
  'expiretime',
  'pexpiretime',
  'object',
  'memory',
]);

/**
 * True if the command is refused while the data exceeds the limit. Scripts are judged by the commands that they call.
 */
export function isDeniedWhenFull({ transaction }: Client, entry: Entry): boolean {
  return entry.name === 'exec' ? transaction.queued.some((one) => one.entry.addsData) : entry.addsData;
}

/** True if the command may add data now, so that it has to wait while eviction is behind. */
export function mayAddData({ transaction }: Client, entry: Entry): boolean {
  if (entry.name === 'exec') return transaction.queued.some((one) => isGrowing(one.entry));
  return !transaction.isOpen && isGrowing(entry);
}

function isGrowing({ addsData, mayWrite, command }: Entry): boolean {
  return addsData || (mayWrite && command.group === 'scripting');
}

/** Records the use of a command's keys. */
export function touchKeys(limit: SizeLimit, { name, command }: Entry, args: readonly Buffer[], db: number): void {
  if (command.kind !== 'keys' || NO_TOUCH.has(name)) return;
  for (const key of keyArguments(command, args)) {
    const row = rowKeyOf(db, key);
    limit.touch(row, 0, row.length);
  }
}
