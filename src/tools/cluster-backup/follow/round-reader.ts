/**
 * Reads the changes of one round from the leaders. It sends one request at a time to each store, which covers many
 * regions and column families. When a range has split, merged or moved, the reader resolves the timestamp again and
 * continues where it was.
 */

import { compareArrays } from '../../../base/bytes/bytes.js';
import { hasCode, NokvError } from '../../../base/errors.js';
import { byStart, containsKey } from '../../../base/key-range.js';
import { MIB } from '../../../base/limits.js';
import { lowerBound } from '../../../base/lower-bound.js';
import { CATALOG_KEY } from '../../../base/rows/catalog-key.js';
import { FAMILY_SYSTEM } from '../../../base/rows/family-bytes.js';
import { type Nonce, NONCE_KEY, nonceOf } from '../../../cluster/raftstore/log-backup/log-marker.js';
import type { ChangedRow } from '../../../cluster/rpc/messages/changes.js';
import { HISTORY_PARTS_MAX, type HistoryPage, type HistoryPart } from '../../../cluster/rpc/messages/follow.js';
import { DATA_FAMILIES, FAMILY_REPLICATED_SYSTEM } from '../../../engine/key.js';
import { REDIS_EMPTY_KEY } from '../../../engine/read/empty-key.js';
import type { AdminSession } from '../../../library/client/admin/admin-session.js';
import type { StoreWitness } from '../store-witness.js';
import type { ResolvedRange } from './resolved-ts.js';
import type { ChangedRange } from './round-plan.js';

/** Changes of one column family. The changes of a key arrive in the order of their versions, also across pages. */
export interface FamilyPage {
  readonly family: number;
  readonly rows: readonly ChangedRow[];
}

export interface RoundReading {
  readonly session: AdminSession;
  /** It sees every response. The caller checks it after the round. */
  readonly witness: StoreWitness;
  readonly ranges: readonly ChangedRange[];
  /** The timestamp that the leaders have resolved. */
  readonly resolvedTs: number;
  /** The highest version to read. */
  readonly upTo: number;
  /** Receives the nonces of full backups, which are read like changes but are not yielded. */
  readonly nonces: Nonce[];
  /** The reader sets `isDenied` when a store refuses the row of the users, and leaves that row out while it is set. */
  readonly users: { isDenied: boolean };
  resolveAgain(): Promise<readonly ResolvedRange[]>;
}

interface Part extends HistoryPart {
  readonly address: string;
  /** The key of a part that is a single row of the notes family. */
  readonly row?: Uint8Array;
}

const STORES_AT_ONCE = 8;
const PAGE_BYTES = 4 * MIB;
/** A request may scan a whole region, and its response may carry a value of 512 MiB. */
const REQUEST_MS = 120_000;
const RETRY_MS = 100;
/** The round is given up when this many consecutive attempts have failed. */
const FAILURES_MAX = 20;

/**
 * @throws (rejects) NokvError NOKV_HISTORY_GONE, or NOKV_BUSY if the round has to be planned again; the errors of
 * `resolveAgain`; a store's persistent error
 */
export async function* readRound(reading: RoundReading): AsyncGenerator<FamilyPage, void, void> {
  const { upTo } = reading;
  let parts = reading.ranges.flatMap((range) => partsOf(range, reading));
  for (let failures = 0; parts.length > 0;) {
    const { requests, later } = nextRequests(parts);
    const responses = await Promise.allSettled(requests.map((some) => send(reading, some)));
    const unfinished: Part[] = [];
    let failure: PromiseRejectedResult | undefined;
    for (const [i, response] of responses.entries()) {
      const some = requests[i] as Part[];
      const pages = response.status === 'fulfilled' ? response.value : [];
      if (response.status === 'rejected') failure = response;
      for (const [at, { rows, next, cutAt, unordered }] of pages.entries()) {
        const part = some[at] as Part;
        const isNew = unordered.to === 0 || unordered.to > reading.resolvedTs;
        if (unordered.from > 0 && unordered.from <= upTo && isNew) {
          throw outdated(part.regionId);
        }
        if (next !== undefined) unfinished.push({ ...part, end: cutAt ?? part.end, after: next });
        if (cutAt !== undefined) unfinished.push({ ...part, start: cutAt });
        if (part.row === NONCE_KEY) collectNonces(rows, reading.nonces);
        // The log has the users of a cluster in the same form as those of a workdir (backup/log/logged-users.ts).
        else if (rows.length > 0) yield { family: isOfUsers(part) ? FAMILY_SYSTEM : part.family, rows };
      }
      unfinished.push(...some.slice(pages.length));
    }
    // A store keeps only its last scan, so the part that it has begun comes first.
    parts = [...unfinished, ...later].filter(({ after }) => after.version <= upTo);
    failures = failure === undefined ? 0 : failures + 1;
    if (failure === undefined) continue;
    if (hasCode(failure.reason, 'NOKV_DENIED') && parts.some(isOfUsers)) {
      reading.users.isDenied = true;
      parts = parts.filter((part) => !isOfUsers(part));
      continue;
    }
    if (failures >= FAILURES_MAX || hasCode(failure.reason, 'NOKV_HISTORY_GONE')) throw failure.reason;
    await reading.session.env.clock.sleep(RETRY_MS);
    const ranges = await reading.resolveAgain();
    parts = parts.flatMap((part) => relocate(part, ranges));
  }
}

const isOfUsers = ({ row }: Part): boolean => row === CATALOG_KEY;

function partsOf(range: ChangedRange, { users }: RoundReading): Part[] {
  const { address, regionId, term, start, end, above } = range;
  const common = { address, regionId, term, after: { version: above, key: undefined } };
  const parts = DATA_FAMILIES.map((family): Part => {
    return { ...common, family, start, end };
  });
  for (const key of [REDIS_EMPTY_KEY, NONCE_KEY, ...(users.isDenied ? [] : [CATALOG_KEY])]) {
    const row = { family: FAMILY_REPLICATED_SYSTEM, start: key, end: Uint8Array.of(...key, 0) };
    if (containsKey(range, key)) parts.push({ ...common, ...row, row: key });
  }
  return parts;
}

function collectNonces(rows: readonly ChangedRow[], nonces: Nonce[]): void {
  for (const { value } of rows) {
    const nonce = nonceOf(value);
    if (nonce !== undefined) nonces.push(nonce);
  }
}

/** Takes the leading parts of the first stores, as one request for each store. */
function nextRequests(parts: readonly Part[]): { requests: Part[][]; later: Part[] } {
  const byStore = new Map<string, Part[]>();
  const later: Part[] = [];
  for (const part of parts) {
    if (!byStore.has(part.address) && byStore.size < STORES_AT_ONCE) byStore.set(part.address, []);
    const request = byStore.get(part.address);
    if (request !== undefined && request.length < HISTORY_PARTS_MAX) request.push(part);
    else later.push(part);
  }
  return { requests: [...byStore.values()], later };
}

async function send({ session, witness, upTo }: RoundReading, parts: readonly Part[]): Promise<readonly HistoryPage[]> {
  const { address, regionId } = parts[0] as Part;
  const call = { kind: 'history', parts, upTo, bytesMax: PAGE_BYTES } as const;
  // A failure belongs to the first part. The region id tells the store which replica to repair if that failure is
  // corruption.
  const options = { regionId, timeoutMs: REQUEST_MS };
  const { pages } = await witness.observe(() => session.call('history', address, call, options));
  return pages.slice(0, parts.length);
}

/** Cuts a part at the borders of the ranges, which are sorted and cover all keys. */
function relocate(part: Part, ranges: readonly ResolvedRange[]): Part[] {
  let at = lowerBound(ranges, (range) => byStart(range, part) <= 0) - 1;
  const pieces: Part[] = [];
  for (let { start } = part; ; at++) {
    const { address, regionId, term, end } = ranges[at] as ResolvedRange;
    const isLast = end === undefined || (part.end !== undefined && compareArrays(part.end, end) <= 0);
    pieces.push({ ...part, address, regionId, term, start, end: isLast ? part.end : end });
    if (isLast) return pieces;
    start = end;
  }
}

const outdated = (regionId: number): NokvError =>
  new NokvError('NOKV_BUSY', `Cannot read the latest changes: region ${regionId} has lost contact with PD`, {
    retryable: true,
    hint: 'The follower reads them again',
  });
