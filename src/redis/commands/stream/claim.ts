/** XCLAIM and XAUTOCLAIM: a consumer takes over pending entries that others have left idle. */

import { arg, clamp, INT64_MAX, integerArg, isWord } from '../../arguments/data-arguments.js';
import type { Keyspace } from '../../keyspace/keyspace.js';
import { SYNTAX_ERROR } from '../../protocol/error-text.js';
import { RedisError, type Reply } from '../../protocol/reply.js';
import type { Consumer } from '../../types/stream/consumers.js';
import { ID_MAX, idText, type StreamId } from '../../types/stream/stream-id.js';
import { firstIdOf, idOf, parseId } from './id-arguments.js';
import { idleMs } from './pending.js';
import { entryReply, quotedName } from './replies.js';
import { activeConsumer, groupOfCommand, noteAttempt, type OpenGroup } from './stream-key.js';

const BAD_COUNT = new RedisError('ERR COUNT must be > 0');
const AUTO_COUNT_DEFAULT = 100;
const AUTO_COUNT_MAX = INT64_MAX / 16n;
/** XAUTOCLAIM looks at this many pending entries for each that it may claim. */
const ATTEMPTS_PER_COUNT = 10;

interface ClaimRules {
  readonly consumer: Buffer;
  readonly idleMsMin: number;
  deliveredAt: number;
  /** JUSTID: the reply has no fields, and the claim does not count as a delivery. */
  isIdsOnly?: boolean;
  /** FORCE: entries that are not pending are claimed, too. */
  isForced?: boolean;
  /** RETRYCOUNT; a negative one is ignored. */
  deliveries?: bigint;
}

interface Claims {
  readonly claimed: StreamId[];
  /** Pending ids whose entries are gone. They are not pending any more. */
  readonly dropped: StreamId[];
  /** How many of the ids were looked at. */
  examined: number;
}

function numberArg(args: readonly Buffer[], i: number, what: string, command = 'XCLAIM'): number | bigint {
  return integerArg(args, i, new RedisError(`ERR Invalid ${what} argument for ${command}`));
}

function rulesOf(keyspace: Keyspace, args: readonly Buffer[], command: string): ClaimRules {
  const idleMsMin = clamp(numberArg(args, 4, 'min-idle-time', command));
  return { consumer: arg(args, 3), idleMsMin, deliveredAt: keyspace.nowMs };
}

/** Goes through the ids until `countMax` are claimed or dropped. Saves the stream if it has changed. */
function claim(
  keyspace: Keyspace,
  opened: OpenGroup,
  ids: readonly StreamId[],
  rules: ClaimRules,
  countMax: number,
): Claims {
  const { stream, group } = opened;
  const existing = stream.existing(ids);
  group.prefetch(ids, group.consumers.get(rules.consumer));
  const claims: Claims = { claimed: [], dropped: [], examined: 0 };
  const { claimed, dropped } = claims;
  let consumer: Consumer | undefined;
  for (const id of ids) {
    if (claimed.length + dropped.length === countMax) break;
    claims.examined++;
    if (!existing.has(id)) {
      if (group.acknowledge(id)) dropped.push(id);
      continue;
    }
    const pending = group.pendingOf(id);
    const isDue =
      pending === undefined ? rules.isForced === true : idleMs(keyspace, pending.deliveredAt) >= rules.idleMsMin;
    if (!isDue) continue;
    let { deliveries = -1n } = rules;
    if (deliveries < 0n) deliveries = (pending?.deliveries ?? 1n) + (rules.isIdsOnly === true ? 0n : 1n);
    consumer ??= activeConsumer(keyspace, opened, rules.consumer);
    group.assign(consumer, { id, deliveredAt: rules.deliveredAt, deliveries });
    claimed.push(id);
  }
  const isNoted = consumer === undefined && noteAttempt(keyspace, opened, rules.consumer);
  if (isNoted || claimed.length + dropped.length > 0) stream.save();
  return claims;
}

function claimedReply({ stream }: OpenGroup, { claimed }: Claims, rules: ClaimRules): Reply {
  return rules.isIdsOnly === true ? claimed.map(idText) : stream.entriesOf(claimed).map(entryReply);
}

export function xclaim(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const { nowMs } = keyspace;
  const opened = groupOfCommand(keyspace, args);
  const rules = rulesOf(keyspace, args, 'XCLAIM');
  const ids: StreamId[] = [];
  for (const bytes of args.slice(5)) {
    const id = parseId(bytes);
    if (id === undefined) break;
    ids.push(id);
  }
  let lastId = 0n;
  let time = nowMs;
  for (let i = 5 + ids.length; i < args.length; i++) {
    const option = arg(args, i);
    const hasValue = i + 1 < args.length;
    const is = (name: string): boolean => hasValue && isWord(option, name);
    if (isWord(option, 'force')) rules.isForced = true;
    else if (isWord(option, 'justid')) rules.isIdsOnly = true;
    else if (is('idle')) time = nowMs - clamp(numberArg(args, ++i, 'IDLE option'));
    else if (is('time')) time = clamp(numberArg(args, ++i, 'TIME option'));
    else if (is('retrycount')) rules.deliveries = BigInt(numberArg(args, ++i, 'RETRYCOUNT option'));
    else if (is('lastid')) lastId = idOf(arg(args, ++i));
    else throw new RedisError(`ERR Unrecognized XCLAIM option ${quotedName(option)}`);
  }
  if (time >= 0 && time < nowMs) rules.deliveredAt = time;
  if (lastId > opened.group.lastId) {
    opened.group.lastId = lastId;
    opened.stream.save();
  }
  return claimedReply(opened, claim(keyspace, opened, ids, rules, Infinity), rules);
}

export function xautoclaim(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const rules = rulesOf(keyspace, args, 'XAUTOCLAIM');
  const first = firstIdOf(arg(args, 5));
  let count = AUTO_COUNT_DEFAULT;
  for (let i = 6; i < args.length; i++) {
    if (isWord(arg(args, i), 'justid')) {
      rules.isIdsOnly = true;
      continue;
    }
    if (!isWord(arg(args, i), 'count') || i + 1 === args.length) throw SYNTAX_ERROR;
    const given = integerArg(args, ++i, BAD_COUNT);
    if (given < 1 || given > AUTO_COUNT_MAX) throw BAD_COUNT;
    count = clamp(given);
  }
  const opened = groupOfCommand(keyspace, args);
  const attempts = count * ATTEMPTS_PER_COUNT;
  // Read one extra id, which becomes the next cursor.
  const ids = opened.group.pendingRange(first, ID_MAX, attempts + 1).map(({ id }) => id);
  const claims = claim(keyspace, opened, ids.slice(0, attempts), rules, count);
  return [idText(ids[claims.examined] ?? 0n), claimedReply(opened, claims, rules), claims.dropped.map(idText)];
}
