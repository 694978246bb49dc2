/**
 * The data key of an encrypted target, and its two key files: the marker and NOKV-KEY.
 *
 * Key files are written only under the lock of the target, and nothing is sealed before both exist. A delayed S3
 * request of a creator that has lost its lock can still replace one of them. The stored names then show which copy is
 * right, and the next writer repairs the other.
 */

import {
  encodeKeyFile,
  type KeyFileCopy,
  type OpenedKeyFiles,
  openKeyFiles,
  parseKeyFiles,
  TARGET_KEY_FILE,
  unsealDataKey,
} from '../../base/crypto/key-file.js';
import { NameCipher } from '../../base/crypto/sealed-name.js';
import { newKey } from '../../base/crypto/secret-key.js';
import { keyError } from '../../base/encryption-keys/key-errors.js';
import type { Keys, SecretKey } from '../../base/encryption-keys/key-types.js';
import type { Env } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import {
  BACKUPS_NAME,
  CURRENT_NAME,
  KEY_NAME,
  SEALED_NAME,
  SEALED_RECORD_NAME,
} from '../../base/files/marker-names.js';
import type { ObjectStore, TargetKeyState, TargetLock } from '../../base/object-store.js';
import { isPlainMarker, recordId } from '../format.js';
import { KeyFileKeeper, readCopies } from './key-file-keeper.js';
import type { SealingEnv } from './sealed-object.js';

/** Describes the record of a plain backup in an encrypted target. */
export const PLAIN_BACKUP_FAULT = 'backup is not encrypted, and is ignored';

export interface GivenKeys {
  readonly keys: Keys;
  /** Returns the key for a new target. Default: the first of `keys`. @throws NokvError NOKV_DENIED */
  readonly keyOfNewTarget?: (() => SecretKey) | undefined;
}

export interface TargetCipher {
  readonly dataKey: SecretKey;
  readonly names: NameCipher;
}

interface Found extends OpenedKeyFiles {
  /** The names at the top of the target. */
  readonly top: readonly string[];
}

type Signal = AbortSignal | undefined;

const isSealed = (name: string): boolean => SEALED_NAME.test(name);
const isSealedRecord = (name: string): boolean => SEALED_RECORD_NAME.test(name);
const isPlainRecord = (name: string): boolean => recordId(name) !== undefined;

export class TargetKeys {
  /** Undefined until key files have been read or written. */
  cipher: TargetCipher | undefined;
  /** Set before the first put. From then on the data key stays, even if the path comes to lead to another target. */
  isInUse = false;
  readonly keeper: KeyFileKeeper;
  readonly #env: SealingEnv;
  readonly #given: GivenKeys;

  constructor(env: SealingEnv & Pick<Env, 'log'>, given: GivenKeys) {
    this.keeper = new KeyFileKeeper(env);
    this.#env = env;
    this.#given = given;
  }

  /** Implements `TargetSealing.read`. */
  async read(store: ObjectStore, signal: Signal): Promise<TargetKeyState | undefined> {
    const found = await this.#find(store, signal);
    if (found === undefined) return undefined;
    const { file, difference, replaceable, top } = found;
    const plain = top.filter(isPlainRecord).map((name) => ({ name, what: PLAIN_BACKUP_FAULT }));
    const name = [KEY_NAME, BACKUPS_NAME].find((one) => one !== file.name) as string;
    return {
      keyId: file.keyId,
      dataKeyId: file.dataKeyId,
      isReady: replaceable.length === 0 || top.some(isSealed),
      faults: difference === undefined ? plain : [{ name, what: difference }, ...plain],
    };
  }

  /** Implements `TargetSealing.checkCreation`. */
  keyOfNewTarget(): SecretKey {
    return this.#given.keyOfNewTarget?.() ?? (this.#given.keys[0] as SecretKey);
  }

  /** Implements `TargetSealing.repair`. */
  async repair(store: ObjectStore, lock: TargetLock, signal: Signal): Promise<boolean> {
    const found = await this.#find(store, signal);
    if (found !== undefined) await write(store, lock, found.replaceable, found.file.bytes, signal);
    return found !== undefined;
  }

  /** Implements `TargetSealing.create`. */
  async create(store: ObjectStore, lock: TargetLock, signal: Signal): Promise<void> {
    const dataKey = (this.isInUse ? this.cipher?.dataKey : undefined) ?? newKey(this.#env);
    const key = this.keyOfNewTarget();
    const bytes = encodeKeyFile(this.#env, TARGET_KEY_FILE, dataKey, key);
    await write(store, lock, [BACKUPS_NAME, KEY_NAME], bytes, signal);
    this.#adopt(dataKey, bytes, key.id);
  }

  /** Implements `TargetSealing.changeKey`. */
  async changeKey(store: ObjectStore, lock: TargetLock, key: SecretKey, signal: Signal): Promise<void> {
    const found = await this.#find(store, signal);
    const place = store.location;
    if (found === undefined) throw new NokvError('NOKV_NOT_FOUND', `Cannot change the key of ${place}: it is gone`);
    if (found.conflicting.length > 0) {
      const message = `Cannot change the key of ${place}: its two key files belong to different objects`;
      const hint = 'Two targets were mixed. Keep copies of both key files, and start a new target';
      throw new NokvError('NOKV_CORRUPTION', message, { hint, details: { file: place } });
    }
    const bytes = encodeKeyFile(this.#env, TARGET_KEY_FILE, found.dataKey, key);
    // The copy that has just been proven is replaced last.
    const other = found.file.name === KEY_NAME ? BACKUPS_NAME : KEY_NAME;
    await write(store, lock, [other, found.file.name], bytes, signal);
    this.#adopt(found.dataKey, bytes, key.id);
  }

  async #find(store: ObjectStore, signal: Signal): Promise<Found | undefined> {
    const place = store.location;
    // The listing comes first, because a creator writes the key files before any object.
    const top = (await store.listDirect('', signal)).map(({ name }) => name);
    const copies = await readCopies(store, signal);
    const [key, marker] = copies.map(({ bytes }) => bytes);
    // A workdir has a key file too, and is reported as what it is.
    if (marker === undefined && top.includes(CURRENT_NAME)) return undefined;
    if (key === undefined && !top.some(isSealedRecord)) {
      if (marker === undefined) return undefined;
      if (isPlainMarker(marker) || top.some(isPlainRecord)) throw keyError(place, 'backupKey', 'not-encrypted');
    }
    const [{ keys }, known] = [this.#given, this.cipher?.dataKey];
    const usedIds = await this.#usedIds(store, copies, top, signal);
    const opened = openKeyFiles({ place, kind: TARGET_KEY_FILE, copies, keys, known, usedIds });
    if (this.isInUse && opened.dataKey.id !== this.cipher?.dataKey.id) throw replacedTarget(place);
    this.#adopt(opened.dataKey, opened.file.bytes, opened.file.keyId);
    return { ...opened, top };
  }

  /**
   * Returns the ids of the data keys that stored names use. A name that fits no opened copy counts for the copies that
   * stay closed.
   */
  async #usedIds(
    store: ObjectStore,
    copies: readonly KeyFileCopy[],
    top: readonly string[],
    signal: Signal,
  ): Promise<string[]> {
    const files = parseKeyFiles(store.location, TARGET_KEY_FILE, copies);
    const ids = [...new Set(files.map(({ dataKeyId }) => dataKeyId))];
    const ciphers = new Map<string, NameCipher>();
    for (const file of files) {
      const dataKey = unsealDataKey(TARGET_KEY_FILE, file, this.#given.keys) ?? this.cipher?.dataKey;
      if (dataKey?.id === file.dataKeyId) ciphers.set(dataKey.id, new NameCipher(dataKey));
    }
    if (ciphers.size === 0) return ids;
    const fits = (name: string): string | undefined => ids.find((id) => ciphers.get(id)?.unseal(name) !== undefined);
    // Usually both copies agree, and the first record proves them.
    const isProven = (names: readonly string[]): boolean =>
      ids.length === 1 && names.some((name) => fits(name) !== undefined);
    if (isProven(top)) return ids;
    const names = (await store.list('', signal)).map(({ name }) => name).filter(isSealed);
    if (isProven(names)) return ids;
    const closed = ids.find((id) => !ciphers.has(id)) ?? 'unknown';
    return [...new Set(names.map((name) => fits(name) ?? closed))];
  }

  /** `bytes` are those of the key file, which needs the key `keyId`. */
  #adopt(dataKey: SecretKey, bytes: Uint8Array, keyId: string): void {
    if (this.cipher === undefined || dataKey.id !== this.cipher.dataKey.id) {
      this.cipher = { dataKey, names: new NameCipher(dataKey) };
    }
    this.keeper.remember({
      file: { bytes, keyId, dataKeyId: dataKey.id },
      names: this.cipher.names,
    });
  }
}

async function write(
  store: ObjectStore,
  lock: TargetLock,
  names: readonly string[],
  bytes: Uint8Array,
  signal: Signal,
): Promise<void> {
  for (const name of names) {
    await lock.confirm();
    await store.put(name, bytes, signal);
  }
}

function replacedTarget(directory: string): NokvError {
  const message = `Cannot continue in ${directory}: it has another data key now, so this may be another disk or bucket`;
  return new NokvError('NOKV_NOT_FOUND', message, {
    hint: 'Mount the disk again. To use the target that is there now, start again',
    retryable: true,
    details: { directory },
  });
}
