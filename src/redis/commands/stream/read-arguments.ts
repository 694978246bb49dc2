/** The arguments of XREAD and XREADGROUP. */

import { word } from '../../arguments/arguments.js';
import { arg, isWord, positionArg } from '../../arguments/data-arguments.js';
import { timeoutArg } from '../../arguments/timeout-argument.js';
import type { Keyspace } from '../../keyspace/keyspace.js';
import { SYNTAX_ERROR } from '../../protocol/error-text.js';
import { RedisError } from '../../protocol/reply.js';

/** How many arguments each option takes, with its name. */
const OPTION_LENGTHS: ReadonlyMap<string, number> = new Map([
  ['BLOCK', 2],
  ['COUNT', 2],
  ['GROUP', 3],
  ['NOACK', 1],
]);

export interface ReadRequest {
  keys: readonly Buffer[];
  /** One for each key. */
  ids: readonly Buffer[];
  /** The maximum number of entries to return from each stream. */
  count: number;
  /** Undefined if the command does not block. */
  timeoutMs: number | undefined;
  reader: { readonly group: Buffer; readonly consumer: Buffer } | undefined;
  needsAck: boolean;
}

/** @throws RedisError */
export function readRequestOf(
  keyspace: Keyspace,
  args: readonly Buffer[],
  command: 'xread' | 'xreadgroup',
): ReadRequest {
  const request: ReadRequest = {
    keys: [],
    ids: [],
    count: 0,
    timeoutMs: undefined,
    reader: undefined,
    needsAck: true,
  };
  let i = 1;
  while (i < args.length && !isWord(arg(args, i), 'streams')) {
    const option = word(args[i]);
    const length = OPTION_LENGTHS.get(option);
    if (length === undefined || i + length > args.length) throw SYNTAX_ERROR;
    if (option === 'COUNT') {
      request.count = positionArg(args, i + 1);
    } else if (option === 'BLOCK') {
      request.timeoutMs = timeoutArg(args, i + 1, 'milliseconds', keyspace.nowMs);
    } else if (command === 'xread') {
      throw new RedisError(`ERR The ${option} option is only supported by XREADGROUP. You called XREAD instead.`);
    } else if (option === 'GROUP') {
      request.reader = { group: arg(args, i + 1), consumer: arg(args, i + 2) };
    } else {
      request.needsAck = false;
    }
    i += length;
  }
  const keyCount = (args.length - i - 1) / 2;
  if (keyCount <= 0) throw SYNTAX_ERROR;
  if (!Number.isInteger(keyCount)) {
    const special = command === 'xread' ? '$' : '>';
    throw new RedisError(
      `ERR Unbalanced '${command}' list of streams: for each stream key an ID or '${special}' must be specified.`,
    );
  }
  request.keys = args.slice(i + 1, -keyCount);
  request.ids = args.slice(-keyCount);
  if (request.count <= 0) request.count = Infinity;
  return request;
}

/** True if the options include BLOCK. The arguments need not be valid. */
export function hasBlockOption(args: readonly Buffer[]): boolean {
  for (let i = 1; i < args.length; i += OPTION_LENGTHS.get(word(args[i])) ?? args.length) {
    if (isWord(arg(args, i), 'block')) return true;
  }
  return false;
}

/** The keys after STREAMS; none when the arguments are malformed. */
export function findStreamKeys(args: readonly Buffer[]): Buffer[] {
  let i = 1;
  while (i < args.length && !isWord(arg(args, i), 'streams')) i += OPTION_LENGTHS.get(word(args[i])) ?? args.length;
  const keyCount = (args.length - i - 1) / 2;
  return keyCount > 0 && Number.isInteger(keyCount) ? args.slice(i + 1, -keyCount) : [];
}
