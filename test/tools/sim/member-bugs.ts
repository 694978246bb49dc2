/**
 * The rules that keep a database with `multiProcess` correct (src/library/multi-process), each as the edit that removes
 * it.
 */

import { posix } from 'node:path';
import type { Guarantee } from '../../../src/tools/sim/violation.js';
import type { KnownBug } from './known-bugs.js';

const WRONG_RESULTS: readonly Guarantee[] = ['linearizable', 'transactions', 'outcomes', 'fresh-reads', 'client-order'];

function bug(
  name: string,
  [file, search, replace]: readonly [file: string, search: string, replace: string],
  breaks = WRONG_RESULTS,
): KnownBug {
  const edits = [{ file: posix.join('src/library/multi-process', file), search, replace }];
  return { name: `members: ${name}`, scenario: 'members', breaks, edits };
}

export const MEMBER_BUGS: readonly KnownBug[] = [
  bug('receipts are disabled', ['member/session.ts', 'channel, welcome.receipts)', 'channel, [])']),
  bug('a refused write is evaluated again after later writes', [
    'member/requests.ts',
    'if (!this.#open.has(id)) continue;',
    'lastOrdered = 0; if (isRefusal || !this.#open.has(id)) continue;',
  ]),
  bug(
    'the owner welcomes a member before its earlier writes are visible',
    ['owner/member-server.ts', 'await queue.untilPlacedSynced().catch(() => undefined);', ''],
    [...WRONG_RESULTS, 'watch', 'progress'],
  ),
  bug('the owner acknowledges a write before it has published the head', [
    'owner/publisher.ts',
    'const { visible, synced } = this.#head;',
    'return; const { visible, synced } = this.#head;',
  ]),
  bug('a member shows all that it has loaded', [
    'member/head-follower.ts',
    'isOutdated ? Infinity : head.visible.seq',
    'Infinity',
  ]),
  bug('the owner ignores the durability of a write', [
    'owner/writes.ts',
    "if (flags & FLAG_DISK) return 'disk';",
    "if (flags & FLAG_DISK) return 'os';",
  ]),
  bug('a member closes without a sync', ['member/member.ts', '() => this.syncOwn(),', '']),
  bug(
    'a watch continues from its start after a takeover',
    ['member/remote-watch.ts', 'this.#pull = { ...this.#pull, after, skipped };', ''],
    ['watch'],
  ),
  bug(
    'a transaction that has been paused joins the end of the line',
    ['member/places.ts', 'age: reservation.lineAge', 'age: reservation.age'],
    ['progress'],
  ),
  bug(
    'retries queue for a changed definition',
    ['../../engine/txn/conflicts.ts', 'if (!isGuardText(text)) ', ''],
    ['progress'],
  ),
];
