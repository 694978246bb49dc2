/**
 * Encrypts and authenticates the objects of a backup target, and the last part of their names. Plain names contain
 * checksums, against which a guess of the content could be tested, and some objects are proofs that consist of nothing
 * but their name. Releases without encryption do not recognize the sealed names, so they delete none of them.
 *
 * Callers see plain names and plain lengths. Objects without a sealed name, such as the key files, are invisible to
 * them.
 */

import { unreachable } from '../../base/assert.js';
import type { Env } from '../../base/env.js';
import { CorruptionError } from '../../base/errors.js';
import { SEALED_NAME } from '../../base/files/marker-names.js';
import { MIB } from '../../base/limits.js';
import type {
  ObjectSource,
  ObjectStore,
  RangeReader,
  StoredObject,
  TargetLock,
  TargetSealing,
} from '../../base/object-store.js';
import { sourceOf } from '../target/directory-store.js';
import { ForwardingStore } from '../target/forwarding-store.js';
import {
  HEADER_BYTES,
  ObjectOpener,
  offsetOfPiece,
  PIECE_BYTES,
  plainLength,
  sealedSource,
  type SealingEnv,
} from './sealed-object.js';
import { type GivenKeys, type TargetCipher, TargetKeys } from './target-keys.js';

/** The event loop gets a turn after this many names of a listing. */
const TURN_NAMES = 128;

/** Returns a store that encrypts `inner`. It reads nothing yet. */
export function sealedStore(env: SealingEnv & Pick<Env, 'log'>, inner: ObjectStore, given: GivenKeys): ObjectStore {
  return new SealedStore(env, inner, new TargetKeys(env, given));
}

class SealedStore extends ForwardingStore {
  readonly #env: SealingEnv;
  readonly #keys: TargetKeys;
  readonly #sealing: TargetSealing;

  constructor(env: SealingEnv, inner: ObjectStore, keys: TargetKeys) {
    super(inner);
    this.#env = env;
    this.#keys = keys;
    this.#sealing = {
      read: (signal) => keys.read(inner, signal),
      checkCreation: () => void keys.keyOfNewTarget(),
      create: (lock, signal) => keys.create(inner, lock, signal),
      repair: (lock, signal) => keys.repair(inner, lock, signal),
      changeKey: (lock, key, signal) => keys.changeKey(inner, lock, key, signal),
      keepKeyFiles: (isForced, signal) => keys.keeper.keep(inner, isForced, signal),
      storedName: (name) => keys.cipher?.names.seal(name) ?? name,
      rangesOf: (name) => this.#rangesOf(name),
      around: (other) => new SealedStore(env, other, keys),
    };
  }

  override get sealing(): TargetSealing {
    return this.#sealing;
  }

  override async lock(folder: string, signal?: AbortSignal): Promise<TargetLock> {
    const lock = await this.inner.lock(folder, signal);
    return folder === '' ? this.#keys.keeper.around(this.inner, lock, signal) : lock;
  }

  /** Returns undefined if the target does not exist yet. */
  async #cipher(signal: AbortSignal | undefined): Promise<TargetCipher | undefined> {
    if (this.#keys.cipher === undefined) await this.#sealing.read(signal);
    return this.#keys.cipher;
  }

  override put(name: string, bytes: Uint8Array, signal?: AbortSignal): Promise<void> {
    return this.putFrom(name, sourceOf(bytes), signal);
  }

  override async putFrom(name: string, source: ObjectSource, signal?: AbortSignal): Promise<void> {
    const { dataKey, names } =
      (await this.#cipher(signal)) ?? unreachable('sealed-store: a put precedes the key files');
    this.#keys.isInUse = true;
    const [stored, sealed] = [names.seal(name), sealedSource(this.#env, dataKey, name, source)];
    if (source.bytes > MIB) return this.inner.putFrom(stored, sealed, signal);
    return this.inner.put(stored, await sealed.read(0, sealed.bytes), signal);
  }

  /** @throws (rejects) CorruptionError if the object is not authentic */
  override async get(name: string, signal?: AbortSignal): Promise<Uint8Array | undefined> {
    const cipher = await this.#cipher(signal);
    const stored = cipher && (await this.inner.get(cipher.names.seal(name), signal));
    if (cipher === undefined || stored === undefined) return undefined;
    return this.#openerOf(cipher, name, stored).open(stored.subarray(HEADER_BYTES), 0);
  }

  /** Two calls may read different versions of the object. `readObject` uses `rangesOf` instead. */
  override getRange(
    name: string,
    start: number,
    length: number,
    signal?: AbortSignal,
  ): Promise<Uint8Array | undefined> {
    return this.#rangesOf(name)(start, length, signal);
  }

  #rangesOf(name: string): RangeReader {
    /** The header of the first request decrypts all ranges. It is undefined if the object was missing. */
    let opener: Promise<ObjectOpener | undefined> | undefined;
    return async (start, length, signal) => {
      const cipher = await this.#cipher(signal);
      if (cipher === undefined) return undefined;
      const first = Math.floor(start / PIECE_BYTES);
      const count = Math.ceil((start + length) / PIECE_BYTES) - first;
      const read = (from: number, to: number): Promise<Uint8Array | undefined> =>
        this.inner.getRange(cipher.names.seal(name), from, to - from, signal);
      const reading = read(first === 0 ? 0 : offsetOfPiece(first), offsetOfPiece(first + count));
      opener ??= (first === 0 ? reading : read(0, HEADER_BYTES)).then(
        (bytes) => bytes && this.#openerOf(cipher, name, bytes),
      );
      const [stored, known] = await Promise.all([reading, opener]);
      if (stored === undefined || known === undefined) return undefined;
      const plain = await known.open(stored.subarray(first === 0 ? HEADER_BYTES : 0), first, count);
      return plain.subarray(start % PIECE_BYTES, (start % PIECE_BYTES) + length);
    };
  }

  #openerOf({ dataKey, names }: TargetCipher, name: string, start: Uint8Array): ObjectOpener {
    const file = `${this.location}/${names.seal(name)}`;
    return new ObjectOpener(this.#env, dataKey, name, start, file);
  }

  override async list(folder: string, signal?: AbortSignal): Promise<StoredObject[]> {
    return this.#unsealed(await this.inner.list(folder, signal), signal);
  }

  override async listDirect(folder: string, signal?: AbortSignal): Promise<StoredObject[]> {
    return this.#unsealed(await this.inner.listDirect(folder, signal), signal);
  }

  async #unsealed(listed: readonly StoredObject[], signal?: AbortSignal): Promise<StoredObject[]> {
    const sealed = listed.filter(({ name }) => SEALED_NAME.test(name));
    const cipher = sealed.length === 0 ? undefined : await this.#cipher(signal);
    const objects: StoredObject[] = [];
    for (const { name: stored, bytes } of sealed) {
      const name = cipher?.names.unseal(stored);
      // An object that is left out might be a record, whose files a prune would then delete.
      if (name === undefined) throw invalidName(`${this.location}/${stored}`);
      objects.push({ name, bytes: plainLength(bytes) });
      if (objects.length % TURN_NAMES === 0) await this.#env.clock.nextTurn();
    }
    return objects.sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  override async remove(name: string, signal?: AbortSignal): Promise<void> {
    const cipher = await this.#cipher(signal);
    if (cipher !== undefined) await this.inner.remove(cipher.names.seal(name), signal);
  }

  override async discardUnfinished(
    folder: string,
    signal?: AbortSignal,
    isOurs: (name: string) => boolean = () => true,
  ): Promise<void> {
    const cipher = await this.#cipher(signal);
    await this.inner.discardUnfinished(folder, signal, (stored) => {
      const name = cipher?.names.unseal(stored);
      return name !== undefined && isOurs(name);
    });
  }
}

function invalidName(file: string): CorruptionError {
  const hint =
    'Give the object its name and folder back, or move it out of the target. Meanwhile, restore a backup by its id';
  const what = 'name of the encrypted object was changed, or belongs to another target';
  return new CorruptionError(what, { file, offset: 0 }, { hint });
}
