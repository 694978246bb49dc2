/**
 * Puts back the key files of a target while a writer still holds its data key. They are the oldest objects of a target,
 * so a clean-up by age deletes them first.
 *
 * The keeper writes only bytes that it has read, and never seals the data key again, because the key of this process
 * may have been retired meanwhile. It writes under the lock that `changeKey` takes, and only if a stored name proves
 * that the data is still there.
 */

import {
  KEY_FILES_CHECK_MS,
  type KeyFile,
  type KeyFileCopy,
  surveyKeyFiles,
  TARGET_KEY_FILE,
} from '../../base/crypto/key-file.js';
import type { NameCipher } from '../../base/crypto/sealed-name.js';
import type { Env } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { BACKUPS_NAME, KEY_NAME, SEALED_NAME } from '../../base/files/marker-names.js';
import type { ObjectStore, StoredObject, TargetLock } from '../../base/object-store.js';

type Signal = AbortSignal | undefined;

/** The key file that was read or written last, and the cipher of its data key. */
interface Remembered {
  readonly file: Pick<KeyFile, 'bytes' | 'keyId' | 'dataKeyId'>;
  readonly names: NameCipher;
}

/** Reads both key files of a target. */
export async function readCopies(store: ObjectStore, signal: Signal): Promise<KeyFileCopy[]> {
  const copies: KeyFileCopy[] = [];
  for (const name of [KEY_NAME, BACKUPS_NAME]) copies.push({ name, bytes: await store.get(name, signal) });
  return copies;
}

export class KeyFileKeeper {
  readonly #env: Pick<Env, 'clock' | 'log'>;
  #last: Remembered | undefined;
  #checkedMs = -Infinity;
  #checking: Promise<void> | undefined;
  /** The lock of the target, while a full backup or a prune of this process has it. */
  #held: TargetLock | undefined;

  constructor(env: Pick<Env, 'clock' | 'log'>) {
    this.#env = env;
  }

  remember(last: Remembered): void {
    this.#last = last;
    this.#checkedMs = this.#env.clock.monotonicMs();
  }

  /**
   * Wraps the lock of the whole target, so that its holder checks the key files before it commits or deletes something.
   */
  around(store: ObjectStore, lock: TargetLock, signal: Signal): TargetLock {
    this.#held = lock;
    return {
      confirm: async () => {
        await this.keep(store, false, signal);
        await lock.confirm();
      },
      release: async () => {
        if (this.#held === lock) this.#held = undefined;
        // A running check may still write under this lock. The caller of that check gets its error.
        await this.#checking?.catch(() => undefined);
        await lock.release();
      },
    };
  }

  /** Implements `TargetSealing.keepKeyFiles`. `store` is the plain store below the encryption. */
  async keep(store: ObjectStore, isForced: boolean, signal: Signal): Promise<void> {
    const isDue = this.#env.clock.monotonicMs() - this.#checkedMs >= KEY_FILES_CHECK_MS;
    if (this.#last === undefined || !(isDue || isForced)) return;
    await (this.#checking ??= this.#check(store, signal).finally(() => (this.#checking = undefined)));
  }

  async #check(store: ObjectStore, signal: Signal): Promise<void> {
    const { lost, hasOwn } = await this.#survey(store, signal);
    // Taking the lock could create a target that was deleted, so the proof comes first.
    if (lost.length > 0 && (await this.#hasData(store, signal))) {
      await this.#putBack(store, signal).catch((error: unknown) => {
        // One copy suffices until the next check.
        if (!hasOwn || !(error instanceof NokvError) || signal?.aborted === true) throw error;
        const fields = { target: store.location, message: error.message };
        this.#env.log.write('warn', 'key file not repaired', fields);
      });
    }
    this.#checkedMs = this.#env.clock.monotonicMs();
  }

  async #putBack(store: ObjectStore, signal: Signal): Promise<void> {
    const held = this.#held;
    const lock = held ?? (await store.lock('', signal));
    try {
      // The key may have been changed, or the disk swapped, before this process got the lock.
      const { lost } = await this.#survey(store, signal);
      if (lost.length === 0 || !(await this.#hasData(store, signal))) return;
      const { bytes, keyId } = (this.#last as Remembered).file;
      for (const name of lost) {
        await lock.confirm();
        await store.put(name, bytes, signal);
      }
      const fields = { target: store.location, files: lost.join(', '), keyId };
      this.#env.log.write('warn', 'lost key files put back', fields);
    } finally {
      if (held === undefined) await lock.release();
    }
  }

  async #survey(store: ObjectStore, signal: Signal): Promise<{ lost: readonly string[]; hasOwn: boolean }> {
    const copies = await readCopies(store, signal);
    const { file, names } = this.#last as Remembered;
    const { own, lost } = surveyKeyFiles(store.location, TARGET_KEY_FILE, copies, file.dataKeyId);
    if (own !== undefined) this.#last = { file: own, names };
    return { lost, hasOwn: own !== undefined };
  }

  async #hasData(store: ObjectStore, signal: Signal): Promise<boolean> {
    const { names } = this.#last as Remembered;
    const isOurs = ({ name }: StoredObject): boolean => SEALED_NAME.test(name) && names.unseal(name) !== undefined;
    return (await store.listDirect('', signal)).some(isOurs) || (await store.list('', signal)).some(isOurs);
  }
}
