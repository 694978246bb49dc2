/**
 * Checks the key files of an open database regularly, and puts back lost ones. They are the oldest files of a workdir,
 * so a clean-up by age deletes them first. The process then has the last copy of the data key.
 */

import { KEY_FILES_CHECK_MS } from '../../base/crypto/key-file.js';
import type { WorkdirEncryption } from '../../base/encryption-keys/key-types.js';
import type { Env, Timer } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { keepKeyFiles, keepKeyFilesBlocking, type KeyFileContent } from './key-files.js';

export class KeyFileWatch {
  readonly #env: Env;
  readonly #encryption: WorkdirEncryption;
  readonly #cancelExitHook: (() => void) | undefined;
  #last: KeyFileContent;
  #timer: Timer | undefined;
  #checking: Promise<void> = Promise.resolve();

  constructor(env: Env, encryption: WorkdirEncryption) {
    this.#env = env;
    this.#encryption = encryption;
    this.#last = { bytes: encryption.keyFile, keyId: encryption.keyId };
    this.#cancelExitHook = env.executor.onExit?.(this.#checkAtExit);
    this.#schedule();
  }

  /** Makes a last check. @throws (rejects) the errors of `keepKeyFiles` */
  async close(): Promise<void> {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#cancelExitHook?.();
    await this.#checking;
    await keepKeyFiles(this.#env, this.#encryption, this.#last);
  }

  /** A program may exit without closing its database. */
  readonly #checkAtExit = (): void => {
    try {
      keepKeyFilesBlocking(this.#env, this.#encryption, this.#last);
    } catch (error) {
      if (!(error instanceof NokvError)) throw error;
      const fields = { workdir: this.#encryption.workdir, message: error.message };
      this.#env.log.write('error', 'lost key files not put back at exit', fields);
    }
  };

  #schedule(): void {
    this.#timer = this.#env.clock.setTimer(KEY_FILES_CHECK_MS, () => {
      this.#checking = this.#check();
    });
  }

  async #check(): Promise<void> {
    try {
      this.#last = await keepKeyFiles(this.#env, this.#encryption, this.#last);
    } catch (error) {
      if (!(error instanceof NokvError)) throw error;
      const fields = { workdir: this.#encryption.workdir, message: error.message };
      this.#env.log.write('error', 'lost key files not put back; keep the database open', fields);
    }
    if (this.#timer !== undefined) this.#schedule();
  }
}
