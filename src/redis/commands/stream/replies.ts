/** Replies and errors that several stream commands share. */

import { arg, narrow } from '../../arguments/data-arguments.js';
import { RedisError, type Reply } from '../../protocol/reply.js';
import { idText } from '../../types/stream/stream-id.js';
import type { StreamEntry } from '../../types/stream/stream.js';

const NAME_BYTES_SHOWN = 4096;

export function entryReply({ id, fields }: StreamEntry): Reply {
  return [idText(id), fields];
}

/** A 64-bit counter; nil when it is not known. */
export function counterReply(value: bigint | undefined): Reply {
  return value === undefined ? null : narrow(BigInt.asIntN(64, value));
}

/** A name in an error. As in Redis it ends at a zero byte. */
export function quotedName(name: Buffer): string {
  const [text = ''] = name.toString('utf8', 0, NAME_BYTES_SHOWN).split('\0');
  return `'${text.replaceAll(/[\r\n]/g, ' ')}'`;
}

export function noKeyOrGroup(key: Buffer, group: Buffer, suffix = ''): RedisError {
  return new RedisError(`NOGROUP No such key ${quotedName(key)} or consumer group ${quotedName(group)}${suffix}`);
}

export function badSubcommand(command: string, args: readonly Buffer[]): RedisError {
  return new RedisError(
    `ERR unknown subcommand or wrong number of arguments for ${quotedName(arg(args, 1))}. Try ${command} HELP.`,
  );
}
