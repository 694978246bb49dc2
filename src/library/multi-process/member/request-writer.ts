/**
 * Turns the writes and calls of a member into requests. The unconditional writes of one microtask run share a request,
 * as they share a group in the write queue. Every other write has its own, because it has its own result.
 */

import { DEFERRED, type WriteDurability } from '../../../base/arguments/checks.js';
import { ByteWriter } from '../../../base/bytes/byte-writer.js';
import { pooledCopy } from '../../../base/bytes/pooled-bytes.js';
import type { Env } from '../../../base/env.js';
import { ConflictError, hasCode, rangeError, TransactionTooLargeError } from '../../../base/errors.js';
import { hasFeature } from '../../../base/features.js';
import { KIB } from '../../../base/limits.js';
import { looksLikeDefinitionKey } from '../../../base/rows/definition-key.js';
import { runSoon } from '../../../base/time/microtask.js';
import { TurnBudget } from '../../../base/time/turn-budget.js';
import type { BatchOperation } from '../../../engine/batch.js';
import { isGuardText } from '../../../engine/concurrency/guard-rows.js';
import type { Footprint, Reservation } from '../../../engine/concurrency/reservation.js';
import { CONTENDED_KEYS_MAX } from '../../../engine/concurrency/wait-lines.js';
import type { RemoteCommit, RemoteWriter } from '../../../engine/core/remote-writer.js';
import { KeyBuffer } from '../../../engine/key.js';
import type { DbParts } from '../../../engine/parts.js';
import { UsedFormats } from '../../encoding/conflict-key.js';
import type { CallGroup, CallGroupSender, Refusals } from '../../indexes/embedded/call-group.js';
import { needsFormFormat } from '../../indexes/format/definition.js';
import { decodeRefusals, operationsOf, writeCalls } from '../call-groups.js';
import { type ArgumentOf, type CallName, CALLS, type CallType, type ResultOf } from '../calls.js';
import { endOperations, itemsOf, type KeySets, writeKeySets, writeOperation } from '../operations.js';
import {
  FLAG_ATOMIC,
  FLAG_CALL_GROUP,
  FLAG_DEFERRED,
  FLAG_DISK,
  FLAG_MAY_RETRY,
  FLAG_RENEWAL,
  FLAG_URGENT,
  FLAG_VALIDATED,
  KIND_CALL,
  KIND_RESERVE,
  KIND_WRITE,
  REQUEST_BYTES_MAX,
  REQUEST_ITEMS_MAX,
  violation,
} from '../protocol.js';
import { HeldGrants } from './grants.js';
import { type Priority, Request, type Requests, resultOf } from './requests.js';

/** A shared request takes no more writes once it has this size. */
const SHARED_BYTES_MAX = 64 * KIB;
const SHARED_BATCH_OPERATIONS_MAX = 64;
const SCRATCH_BYTES = 4 * SHARED_BYTES_MAX;
const EMPTY_CALLS_PER_TURN = 32;
/** Keeps about 2,000 grouped rows in flight, because the renewal of a lock cannot pass those in the socket. */
const GROUPED_ROW_WEIGHT = 2 * KIB;
const NO_GRANT = 0;

function flagOf(durability: WriteDurability): number {
  if (durability === 'disk') return FLAG_DISK;
  return durability === DEFERRED ? FLAG_DEFERRED : 0;
}

export class RequestWriter implements RemoteWriter, CallGroupSender {
  readonly isRemote = true;
  readonly turnBudget: TurnBudget;
  readonly grants: HeldGrants;
  /**
   * False while the owner may refuse one key and accept another. A refusal of a shared request would fail all its
   * writes.
   */
  mayShare = true;
  /** The database as the member reads it. Undefined until it is open. */
  view: Pick<DbParts, 'state' | 'visibleSeq'> | undefined = undefined;
  /** Set when the member can no longer reach its database. Every later request fails with it. */
  failure: Error | undefined = undefined;
  /** True if a write may have been acknowledged without a sync. */
  hasUnsynced = false;
  /** The number of write requests so far. */
  writeCount = 0;
  readonly #requests: Requests;
  readonly #key = new KeyBuffer();
  /** Holds the body of the request that is being written. */
  #body = new ByteWriter();
  /** The request that takes the unconditional writes of this microtask run. */
  #shared: Request | undefined = undefined;
  /** The highest custom version that this member has sent. */
  #versionMax = 0;
  /** The keys that name the wait lines of each reservation, from its latest commit. */
  readonly #lines = new WeakMap<Reservation, readonly string[]>();

  constructor(env: Env, requests: Requests) {
    this.#requests = requests;
    this.turnBudget = new TurnBudget(env.clock, EMPTY_CALLS_PER_TURN);
    this.grants = new HeldGrants(env, requests);
  }

  write(
    kind: number,
    key: KeyBuffer,
    _family: number,
    value: Uint8Array,
    expiresAt: number,
    version: number,
    durability: WriteDurability,
    ttlMs?: number,
  ): Promise<void> {
    const request = this.#shared ?? this.#openShared(value.length);
    if (version > this.#versionMax) this.#versionMax = version;
    writeOperation(this.#body, key, { kind, value, expiresAt, ttlMs, version });
    return this.#joined(request, durability);
  }

  writeBatch(operations: readonly BatchOperation[], _key: KeyBuffer, durability: WriteDurability): Promise<void> {
    if (operations.length === 0) return this.#writeNothing(durability);
    const isSmall = operations.length <= SHARED_BATCH_OPERATIONS_MAX && bytesOf(operations) <= SHARED_BYTES_MAX;
    // The other writes of a shared request must not be acknowledged as early as a deferred step.
    const shared = isSmall && durability !== DEFERRED ? this.#shared : undefined;
    if (shared === undefined) {
      this.#begin(operations).varint(NO_GRANT);
      return this.grants.guard(this.#addWrite(operations, flagOf(durability)).promise);
    }
    const { length } = this.#body;
    try {
      this.#writeOperations(operations);
    } catch (error) {
      this.#body.reset(length);
      throw error;
    }
    return this.#joined(shared, durability);
  }

  /** Durability `disk` also covers all earlier writes, so even an empty batch must sync. */
  #writeNothing(durability: WriteDurability): Promise<void> {
    return durability === 'disk' ? this.sync() : Promise.resolve(this.turnBudget.spend());
  }

  #openShared(bytes: number): Request {
    this.#mustTake(bytes);
    this.#body.reset();
    this.#body.varint(NO_GRANT);
    runSoon(this.seal);
    return (this.#shared = new Request(KIND_WRITE, 'ordered'));
  }

  #joined(request: Request, durability: WriteDurability): Promise<void> {
    request.flags |= flagOf(durability);
    if (!this.mayShare || this.#body.length >= SHARED_BYTES_MAX || this.#mayBeHidden()) this.seal();
    return this.grants.guard(request.promise);
  }

  /** True if the owner may refuse single writes because of custom versions (engine/write/hidden-writes.ts). */
  #mayBeHidden(): boolean {
    const { view } = this;
    return view !== undefined && Math.max(this.#versionMax, view.state()?.maxVersion() ?? 0) > view.visibleSeq();
  }

  /** Ends the shared request, if there is one. */
  readonly seal = (): void => {
    const request = this.#shared;
    if (request === undefined) return;
    this.#shared = undefined;
    endOperations(this.#body);
    this.#add(request);
  };

  async writeResolved(
    operations: readonly BatchOperation[],
    durability: WriteDurability,
    isRenewal: boolean,
  ): Promise<Uint8Array> {
    let request: Request;
    try {
      this.#begin(operations).varint(NO_GRANT);
      request = this.#addWrite(operations, flagOf(durability) | (isRenewal ? FLAG_URGENT | FLAG_RENEWAL : 0));
    } catch (error) {
      await this.turnBudget.spend();
      throw error;
    }
    await this.grants.guard(request.promise);
    return request.value;
  }

  writeCallGroup({ parts, calls, waitingBytes, isAtomic }: CallGroup, durability: WriteDurability): Promise<Refusals> {
    const operations = operationsOf(calls, parts.env.clock.nowMs());
    mustFit(operations.length);
    const body = this.#begin(operations);
    body.varint(NO_GRANT);
    const collections = writeCalls(body, calls);
    const request = this.#endWrite(operations, flagOf(durability) | FLAG_CALL_GROUP | (isAtomic ? FLAG_ATOMIC : 0));
    request.weight = operations.length * GROUPED_ROW_WEIGHT;
    request.exemptBytes = body.length - waitingBytes;
    request.needsObjectRows = collections.some(({ form }) => needsFormFormat(form));
    return this.#add(request).promise.then(() => {
      const refusals = decodeRefusals(request.value);
      for (const refusal of refusals) {
        for (const { format } of collections) new UsedFormats().add(format).decodeKeyOf(refusal);
      }
      return refusals;
    });
  }

  async commit({ operations, durability, sinceSeq, footprint, reservation, ticket }: RemoteCommit): Promise<number> {
    if (operations.length === 0) return this.#writeNothing(durability).then(() => 0);
    const sets = footprint && keySetsOf(footprint);
    mustFit(operations.length + (sets === undefined ? 0 : itemsOf(sets)));
    const body = this.#begin(operations);
    const grant = this.grants.take(reservation);
    body.varint(grant);
    let flags = flagOf(durability) | (grant === NO_GRANT ? 0 : FLAG_URGENT);
    if (sets !== undefined) {
      const mayRetry = ticket?.mayRetry === true;
      flags |= FLAG_VALIDATED | (mayRetry ? FLAG_MAY_RETRY : 0);
      body.varint(sinceSeq);
      // A lease asks the owner to answer a conflict with a grant, which saves the retry a round trip.
      const wantsGrant =
        mayRetry &&
        reservation?.isFirstAndQuick === true &&
        this.grants.places.tryTake(reservation, sets, bytesOf(operations));
      body.varint(wantsGrant ? Math.ceil(reservation.leaseMs) : 0);
      writeKeySets(body, sets);
    }
    let request: Request | undefined;
    try {
      request = this.#addWrite(operations, flags);
      request.onVisible = () => {
        if (reservation !== undefined) this.grants.places.leave(reservation);
        ticket?.leave();
      };
      await this.grants.guard(request.promise);
      return request.seq;
    } catch (error) {
      if (reservation !== undefined && sets !== undefined) {
        this.#lines.set(reservation, contendedKeysOf(sets, grant !== NO_GRANT, error));
      }
      throw error;
    } finally {
      if (reservation !== undefined) {
        if (request?.hasGrant === true) this.grants.add(reservation, request.id);
        else this.grants.places.leave(reservation);
      }
    }
  }

  async reserve(reservation: Reservation): Promise<void> {
    if (this.grants.has(reservation)) return;
    const { keys, spans } = reservation.remembered;
    const body = this.#begin([]);
    body.varint(Math.ceil(reservation.leaseMs));
    body.bool(reservation.coversAll);
    const written = this.#lines.get(reservation) ?? [];
    writeKeySets(body, { written, deleted: [], read: [...keys], scanned: spans });
    const request = new Request(KIND_RESERVE, 'urgent');
    request.isDeferred = true;
    this.grants.places.enqueue(reservation, written, this.#add(request));
    await request.promise;
    this.grants.add(reservation, request.id);
  }

  holds(reservation: Reservation): boolean {
    return this.grants.has(reservation);
  }

  release(reservation: Reservation): void {
    this.grants.release(reservation);
  }

  untilWritten(): Promise<void> | undefined {
    this.seal();
    const settled = this.#requests.plainWrites.untilSettled();
    return settled && this.grants.guard(settled);
  }

  sync(): Promise<void> {
    const synced = this.call('sync', undefined);
    this.hasUnsynced = false;
    return this.grants.guard(synced);
  }

  /** Resolves when the writes that the owner has published so far are as durable as they have asked to be. */
  async untilSynced(): Promise<void> {
    const request = new Request(KIND_CALL, 'urgent');
    // An owner of 0.10.0 may take over, and its `sync` has the same result.
    const sync = this.#begin([]);
    sync.text('sync' satisfies CallName);
    request.olderBody = sync.copy();
    this.#begin([]).text('untilSynced' satisfies CallName);
    request.delaysClose = true;
    await this.#add(request).promise;
  }

  async allKnowObjectRows(): Promise<boolean> {
    try {
      return hasFeature('member', await this.call('oldestVersion', undefined), 'objectRows');
    } catch (error) {
      if (hasCode(error, 'NOKV_FORMAT')) return false;
      throw error;
    }
  }

  /** Calls the owner. After a takeover the call is repeated, so it must be idempotent. */
  async call<Name extends CallName>(
    name: Name,
    argument: ArgumentOf<Name>,
    priority?: Priority,
  ): Promise<ResultOf<Name>> {
    const type = CALLS[name] as unknown as CallType<ArgumentOf<Name>, ResultOf<Name>>;
    const body = this.#begin([]);
    body.text(name);
    type.argument.write(body, argument);
    const request = new Request(KIND_CALL, priority ?? (type.isOrdered ? 'ordered' : 'urgent'));
    request.call = name;
    request.changesRows = name === 'ingest';
    request.needsObjectRows = name === 'oldestVersion';
    this.#add(request);
    request.delaysClose = name === 'sync' || name === 'flush';
    await request.promise;
    const reader = resultOf(request);
    const result = type.result.read(reader);
    if (!reader.isDone) throw violation(`a malformed result of ${name}`);
    return result;
  }

  /** Starts the body of a request that is not shared. @throws RangeError, BusyError */
  #begin(operations: readonly BatchOperation[]): ByteWriter {
    this.seal();
    const bytes = bytesOf(operations);
    if (bytes > REQUEST_BYTES_MAX || operations.length > REQUEST_ITEMS_MAX) throw tooLarge(operations.length, bytes);
    this.#mustTake(bytes);
    this.#body.reset();
    return this.#body;
  }

  #mustTake(bytes: number): void {
    if (this.failure !== undefined) throw this.failure;
    this.#requests.mustHaveRoom(bytes);
  }

  #addWrite(operations: readonly BatchOperation[], flags: number): Request {
    return this.#add(this.#endWrite(operations, flags));
  }

  /** Completes the body of a write, and returns its request, which the caller must pass to `#add`. */
  #endWrite(operations: readonly BatchOperation[], flags: number): Request {
    this.#writeOperations(operations);
    endOperations(this.#body);
    if (this.#body.length > REQUEST_BYTES_MAX) throw tooLarge(operations.length, this.#body.length);
    const request = new Request(KIND_WRITE, flags & FLAG_URGENT ? 'urgent' : 'ordered');
    request.flags = flags;
    return request;
  }

  /** @throws TypeError, RangeError for a bad key */
  #writeOperations(operations: readonly BatchOperation[]): void {
    for (const operation of operations) {
      if (operation.version > this.#versionMax) this.#versionMax = operation.version;
      this.#key.encode(operation.family, operation.key);
      writeOperation(this.#body, this.#key, operation);
    }
  }

  /** Gives the request the body that has just been written, and sends it. */
  #add(request: Request): Request {
    const { bytes, length } = this.#body;
    if (bytes.length > SCRATCH_BYTES) {
      request.body = bytes.subarray(0, length);
      this.#body = new ByteWriter();
    } else {
      request.body = pooledCopy(bytes, 0, length);
    }
    if (request.kind === KIND_WRITE) {
      this.writeCount++;
      this.hasUnsynced ||= (request.flags & FLAG_DISK) === 0;
    }
    this.#requests.add(request);
    return request;
  }
}

function mustFit(items: number): void {
  if (items > REQUEST_ITEMS_MAX) throw new TransactionTooLargeError({ items, itemsMax: REQUEST_ITEMS_MAX });
}

function bytesOf(operations: readonly BatchOperation[]): number {
  let bytes = 0;
  for (const { value } of operations) bytes += value.length;
  return bytes;
}

function keySetsOf({ writes, reads }: Footprint): KeySets<string> {
  const written: string[] = [];
  for (const write of writes.points()) if (writes.isExclusive(write)) written.push(write.text);
  const read: string[] = [];
  for (const [text] of reads?.points() ?? []) {
    const own = writes.get(text);
    if (own === undefined || !writes.isExclusive(own)) read.push(text);
  }
  return { written, deleted: writes.deleted, read, scanned: reads?.spans() ?? [] };
}

/**
 * A commit that has lost a read despite its grant may have lost to a slow older grant, so its retry also waits for the
 * keys that it only reads. Unrelated transactions must not take turns, so the guard rows stay out, and so do all reads
 * after any other kind of conflict.
 */
function contendedKeysOf({ written, read }: KeySets<string>, hadGrant: boolean, error: unknown): readonly string[] {
  const rivalled = hadGrant && hasLostRead(error) ? read.filter((text) => !isGuardText(text)) : [];
  return written.concat(rivalled).slice(0, CONTENDED_KEYS_MAX);
}

function hasLostRead(error: unknown): boolean {
  if (!(error instanceof ConflictError) || error.storedKey === undefined) return false;
  const { reason } = error.details;
  return reason === 'range' || (reason === 'read' && !looksLikeDefinitionKey(error.storedKey));
}

function tooLarge(operations: number, bytes: number): RangeError {
  const limits = `${REQUEST_ITEMS_MAX} or ${REQUEST_BYTES_MAX}, the limits with multiProcess`;
  return rangeError(`Cannot write batch: ${operations} entries, ${bytes} bytes exceed ${limits}`);
}
