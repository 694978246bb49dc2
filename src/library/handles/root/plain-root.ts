/**
 * The objects that a program gets for a root without encodings: the results of `open`, `connect` and `attach`, and
 * their transactions. Each has the calls of root-rows.ts, and forwards all other members to the byte-level object.
 * Views, indexes, locks and tools keep using that object, which sees all stored keys.
 */

import { rejectedWith } from '../../../base/arguments/checks.js';
import type { BatchInput, Key } from '../../../base/arguments/types.js';
import { type AtomicOperator, isAtomicOperator } from '../../../base/rows/row-update.js';
import { callFormat, hasFilter, isByteCounter, isEncoded, ROOT_ROWS } from '../../encoding/call-options.js';
import type { FormatGuard, RunningCheck } from '../../encoding/encoding-record.js';
import { LockElection } from '../../locks/election.js';
import type { LockHost } from '../../locks/host.js';
import { acquireLock, tryAcquireLock } from '../../locks/lock.js';
import type { Election, Lock, LockOptions } from '../../locks/types.js';
import type { ByteHandle, ByteReads, ByteTransaction } from '../backend.js';
import type { EncodingGuards } from '../encoding-guards.js';
import { asRoot, RootHandle, type RootHost, RootReads, RootTransaction } from './root-rows.js';
import type { UnwrittenKeys } from './root-writes.js';

type Members = Record<PropertyKey, unknown>;
type Method = (...args: unknown[]) => unknown;
type Wrapper = new (...args: never[]) => { readonly stored: object };
type CheckedTransaction = ByteTransaction & { dependOn(check: RunningCheck): void };
type Body = (transaction: unknown) => unknown;

/** A byte-level handle, whose methods take encodings. */
type Handle = ByteHandle<ByteTransaction> & Record<'clear' | 'count' | 'estimate', (...args: never[]) => unknown>;

/** The calls that take a range, and that the byte-level object always passes to its view. */
const LIST_CALLS: readonly PropertyKey[] = ['page', 'find', 'live'];

/** The forwarding class for each class of wrapped objects. */
// eslint-disable-next-line no-restricted-syntax -- a cache of classes, which holds no state of a database
const forwarding = new WeakMap<object, Wrapper>();

/** Returns a subclass of `Base` that forwards each further member of objects like `sample` to its field `stored`. */
function forwardingClass<W extends Wrapper>(Base: W, sample: object): W {
  let Class = forwarding.get(sample.constructor);
  if (Class === undefined) forwarding.set(sample.constructor, (Class = newForwardingClass(Base, sample)));
  return Class as W;
}

function newForwardingClass(Base: Wrapper, sample: object): Wrapper {
  const { name } = sample.constructor;
  const { [name]: Class } = { [name]: class extends Base {} } as Record<string, Wrapper>;
  const prototype = (Class as Wrapper).prototype as object;
  for (let holder = sample; Object.getPrototypeOf(holder) !== null; holder = Object.getPrototypeOf(holder) as object) {
    for (const member of Reflect.ownKeys(holder)) {
      if (member in prototype) continue;
      const isMethod = typeof Object.getOwnPropertyDescriptor(holder, member)?.value === 'function';
      const forwarder = forwarderOf(member, isMethod);
      // Stack traces show the name of a method.
      if (isMethod) Object.defineProperty(forwarder.value, 'name', { value: String(member) });
      Object.defineProperty(prototype, member, { configurable: true, ...forwarder });
    }
  }
  return Class as Wrapper;
}

function forwarderOf(member: PropertyKey, isMethod: boolean): PropertyDescriptor & ThisType<{ stored: Members }> {
  if (!isMethod) {
    return {
      get() {
        return this.stored[member];
      },
      set(value: unknown) {
        this.stored[member] = value;
      },
    };
  }
  // Only an embedded database has this method, so the wrapper classes cannot declare it.
  if (member === 'iterator') return { writable: true, value: iterator };
  if (LIST_CALLS.includes(member)) {
    return {
      writable: true,
      value(options?: object) {
        return (this.stored[member] as Method)(asRoot(options));
      },
    };
  }
  return {
    writable: true,
    value(...args: unknown[]) {
      return (this.stored[member] as Method)(...args);
    },
  };
}

function iterator(this: RootReads<ByteReads & { iterator: Method }>, options?: object): unknown {
  return isEncoded(options)
    ? this.stored.iterator(asRoot(options))
    : this.hidingForeign(this.stored.iterator(options), options);
}

class PlainTransaction extends RootTransaction {
  readonly #counters: FormatGuard;

  constructor(stored: ByteTransaction, owner: UnwrittenKeys | ByteReads, counters: FormatGuard) {
    super(stored, owner);
    this.#counters = counters;
  }

  protected override writeNumber(type: AtomicOperator, key: Key, value: number, options: object | undefined): unknown {
    const check = callFormat(ROOT_ROWS, options).hasByteCounters ? this.#counters.check(false) : undefined;
    if (check !== undefined) (this.stored as CheckedTransaction).dependOn(check);
    return super.writeNumber(type, key, value, options);
  }

  clear(range?: object, options?: object): void {
    if (isEncoded(range)) this.stored.clear(asRoot(range), options);
    else this.clearKeys(range, options);
  }
}

function isRootCounter(operation: { readonly type?: unknown; readonly in?: unknown } | null | undefined): boolean {
  return isAtomicOperator(operation?.type) && operation?.in === undefined;
}

class PlainHandle extends RootHandle<Handle> {
  readonly #locks: (viewOf: (transaction: ByteTransaction) => unknown) => LockHost;
  readonly #counters: FormatGuard;

  constructor(
    stored: Handle,
    host: RootHost,
    guards: EncodingGuards,
    locks: (viewOf: (transaction: ByteTransaction) => unknown) => LockHost,
  ) {
    super(stored, host);
    this.#locks = locks;
    this.#counters = guards.guarded(ROOT_ROWS).guard.counters;
  }

  protected override writeNumber(type: AtomicOperator, key: Key, value: number, options: object | undefined): unknown {
    if (this.#counters.isReadable) return super.writeNumber(type, key, value, options);
    return this.#checked([{ type }], options, super.writeNumber.bind(this, type, key, value, options));
  }

  override batch(operations: readonly BatchInput[], options?: object): Promise<void> {
    if (this.#counters.isReadable || !Array.isArray(operations) || !operations.some(isRootCounter)) {
      return super.batch(operations, options);
    }
    const write = super.batch.bind(this, operations, options);
    return this.#checked(operations.filter(isRootCounter), options, write) as Promise<void>;
  }

  /** Starts a write, which takes effect only if its counters on byte values fit the recorded encodings. */
  #checked(counters: readonly unknown[], options: object | undefined, write: () => unknown): unknown {
    try {
      const hasBytes = counters.some((one) => isByteCounter(one, ROOT_ROWS, options));
      const check = hasBytes ? this.#counters.check(false) : undefined;
      return check === undefined ? write() : this.host.writeAfter(check.done, write);
    } catch (error) {
      return rejectedWith(error);
    }
  }

  clear(range?: object, options?: object): unknown {
    if (isEncoded(range)) return (this.stored.clear as Method)(asRoot(range), options);
    return this.stored.strayWrites.refuse('clear') ?? this.clearKeys(range, options);
  }

  count(range?: object, options?: object): unknown {
    const needsView = isEncoded(range) || hasFilter(range);
    return needsView ? (this.stored.count as Method)(asRoot(range), options) : this.countKeys(range, options);
  }

  estimate(range?: object): unknown {
    try {
      return isEncoded(range) ? (this.stored.estimate as Method)(asRoot(range)) : this.estimateKeys(range);
    } catch (error) {
      if (this.host.unwritten !== undefined) throw error;
      return rejectedWith(error);
    }
  }

  begin(options?: object): unknown {
    return this.#plain(this.stored.begin(options));
  }

  transaction(fn: Body, options?: object): unknown {
    return this.stored.transaction(this.#bodyOf(fn), options);
  }

  update(fn: Body, options?: object): unknown {
    return this.stored.update(this.#bodyOf(fn), options);
  }

  view(fn: Body, options?: object): unknown {
    return this.stored.view(this.#bodyOf(fn), options);
  }

  lock(name: string, options?: LockOptions): Promise<Lock> {
    return acquireLock(this.#lockHost, name, options);
  }

  tryLock(name: string, options?: LockOptions): Promise<Lock | undefined> {
    return tryAcquireLock(this.#lockHost, name, options);
  }

  election(name: string): Election {
    return new LockElection(this.#lockHost, name);
  }

  get #lockHost(): LockHost {
    return this.#locks((transaction) => this.#plain(transaction));
  }

  /** If `fn` is not a function, it is passed on for the byte-level handle to reject. */
  #bodyOf(fn: Body): (transaction: ByteTransaction) => unknown {
    return typeof fn === 'function' ? (transaction) => fn(this.#plain(transaction)) : fn;
  }

  #plain(transaction: ByteTransaction): PlainTransaction {
    return new (forwardingClass(PlainTransaction, transaction))(
      transaction,
      this.host.unwritten ?? this.stored,
      this.#counters,
    );
  }
}

/** Returns the root of a byte-level database or client. `locks` returns the host of its locks. */
export function plainRootOf<H extends object>(
  stored: H,
  host: RootHost,
  guards: EncodingGuards,
  locks: (viewOf: (transaction: object) => unknown) => LockHost,
): H {
  return new (forwardingClass(PlainHandle, stored))(
    stored as unknown as Handle,
    host,
    guards,
    locks as never,
  ) as unknown as H;
}

/** Returns the root of the byte-level reader of a worker thread. */
export function plainReaderOf<R extends ByteReads>(stored: R): R {
  return new (forwardingClass(RootReads, stored))(stored) as unknown as R;
}
