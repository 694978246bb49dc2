/**
 * The named pipe of the owner. The workdir's permissions do not cover a pipe, so each end proves that it may write the
 * workdir: it creates an empty file there whose name holds its public key, and then shows that it has the private key
 * (sealed-connection.ts). The workdir holds no secret. The files are never renamed or read, so the rules of Windows for
 * open files cannot obstruct them. See docs/internals/members.md.
 */

import type { Connection, ConnectionHandler, Env, Listener, Net } from '../../base/env.js';
import { IoError } from '../../base/errors.js';
import { JOIN_KEY_PREFIX, OWNER_KEY_PREFIX } from '../../base/member-site.js';
import { backoffMs } from '../../base/time/backoff.js';
import { KeyPair, newNonce } from './pipe-keys.js';
import { type Handshake, SealedConnection } from './sealed-connection.js';

const OWNER_KEY_NAME = /^LOCK\.owner-(\d{1,10})-([0-9a-f]{66})$/;
/**
 * A member leaves a silent pipe after this time, and competes for the lock, because a stranger may have taken the name
 * of a dead owner. The time doubles with each timeout in a row, so that a member whose own thread is often blocked
 * still joins.
 */
const HANDSHAKE_MS_MIN = 2000;
const HANDSHAKE_MS_MAX = 60_000;

type Accept = (connection: Connection) => ConnectionHandler;

/** `random` must be unpredictable. */
export interface PipeEnv extends Pick<Env, 'fs' | 'clock' | 'random'> {
  readonly pid: number;
  readonly net: Required<Pick<Net, 'listen' | 'dial'>>;
  /** Returns the path at which `net` reaches the pipe of a name. */
  pathOf(name: string): string;
  /** False only if the process has surely ended. */
  processExists(pid: number): boolean;
}

export class OwnerPipe {
  readonly #env: PipeEnv;
  readonly #workdir: string;
  #timeouts = 0;

  constructor(env: PipeEnv, workdir: string) {
    this.#env = env;
    this.#workdir = workdir;
  }

  /** Implements `OwnerSite.listen`. */
  async listen(accept: Accept): Promise<Pick<Listener, 'close'>> {
    const { fs, net, pid, random } = this.#env;
    // The caller holds the lock, so these files belong to earlier owners, and to handshakes with them.
    for (const name of fs.list(this.#workdir)) {
      if (name.startsWith(OWNER_KEY_PREFIX) || name.startsWith(JOIN_KEY_PREFIX)) this.#remove(name);
    }
    const own = new KeyPair(random, 'owner');
    const name = `${OWNER_KEY_PREFIX}${pid}-${own.publicKey}`;
    const unproven = new Set<Connection>();
    let isClosed = false;
    const listener = await net.listen({ path: this.#pathOf(own.publicKey) }, undefined, (raw) => {
      const sealed = this.#challenge(raw, own, accept, () => unproven.delete(sealed));
      unproven.add(sealed);
      if (isClosed) sealed.destroy();
      return sealed;
    });
    const close = (): Promise<void> => {
      isClosed = true;
      this.#remove(name);
      for (const connection of unproven) connection.destroy();
      return listener.close();
    };
    try {
      this.#create(name);
    } catch (error) {
      await close();
      throw error;
    }
    return { close };
  }

  /** Implements `MemberSite.dial`. */
  async dial(open: Accept): Promise<void> {
    let failure = this.#failure('ENOENT');
    for (const ownerKey of this.#ownerKeys()) {
      try {
        await this.#join(ownerKey, open);
        this.#timeouts = 0;
        return;
      } catch (error) {
        if (!(error instanceof IoError)) throw error;
        if (error.errno === 'ETIMEDOUT') this.#timeouts++;
        failure = error;
      }
    }
    // Windows reports a denied access with EPERM.
    if (failure.errno !== 'EPERM') throw failure;
    const hint =
      'Run all processes as one user who may write the workdir, and either all or none of them as administrator';
    throw this.#failure('EACCES', { hint, cause: failure });
  }

  /** Returns the paths of the pipes on which an owner may be listening. @throws IoError */
  paths(): string[] {
    return this.#ownerKeys().map((key) => this.#pathOf(key));
  }

  /** There are several keys only if the owner could not remove the file of its predecessor. */
  #ownerKeys(): string[] {
    return this.#env.fs.list(this.#workdir).flatMap((name) => {
      const [, pid, key] = OWNER_KEY_NAME.exec(name) ?? [];
      return key !== undefined && this.#env.processExists(Number(pid)) ? [key] : [];
    });
  }

  /** The owner's part of the handshake. */
  #challenge(raw: Connection, own: KeyPair, accept: Accept, onEnd: () => void): SealedConnection {
    const { fs, clock, random } = this.#env;
    const nonce = newNonce(random);
    const timer = clock.setTimer(HANDSHAKE_MS_MAX, () => sealed.destroy());
    const end = (): void => {
      timer.cancel();
      onEnd();
    };
    const sealed = new SealedConnection(raw, {
      greeting: nonce,
      keysFor: (greeting) => {
        const memberKey = Buffer.from(greeting).toString('hex');
        const proof = fs.lstat(fs.join(this.#workdir, JOIN_KEY_PREFIX + memberKey));
        if (proof?.isFile !== true) throw this.#failure('EACCES');
        return own.agree(memberKey, nonce);
      },
      open: (connection) => {
        end();
        return accept(connection);
      },
      onFailure: end,
    });
    return sealed;
  }

  /** The member's part of the handshake. */
  async #join(ownerKey: string, open: Accept): Promise<void> {
    const own = new KeyPair(this.#env.random, 'member');
    const proof = JOIN_KEY_PREFIX + own.publicKey;
    this.#create(proof);
    try {
      await this.#connect(this.#pathOf(ownerKey), {
        greeting: Buffer.from(own.publicKey, 'hex'),
        keysFor: (nonce) => own.agree(ownerKey, nonce),
        open,
      });
    } finally {
      this.#remove(proof);
    }
  }

  #connect(path: string, handshake: Omit<Handshake, 'onFailure'>): Promise<void> {
    const { clock, net } = this.#env;
    const timeoutMs = backoffMs(this.#timeouts + 1, HANDSHAKE_MS_MIN, HANDSHAKE_MS_MAX);
    return new Promise((resolve, reject) => {
      const greet = (raw: Connection): SealedConnection => {
        raw.unref?.();
        const timer = clock.setTimer(timeoutMs, () => {
          reject(this.#failure('ETIMEDOUT'));
          sealed.destroy();
        });
        const sealed = new SealedConnection(raw, {
          ...handshake,
          open: (connection) => {
            timer.cancel();
            resolve();
            return handshake.open(connection);
          },
          onFailure: () => {
            timer.cancel();
            reject(this.#failure('ECONNRESET'));
          },
        });
        return sealed;
      };
      net.dial({ path }, undefined, timeoutMs, greet).catch(reject);
    });
  }

  #pathOf(ownerKey: string): string {
    return this.#env.pathOf(`nokv-${ownerKey}`);
  }

  #failure(errno: string, options?: { hint: string; cause: Error }): IoError {
    return new IoError({ op: 'connect', path: this.#workdir, errno }, options);
  }

  #create(name: string): void {
    const { fs } = this.#env;
    fs.open(fs.join(this.#workdir, name), 'create').close();
  }

  #remove(name: string): void {
    const { fs } = this.#env;
    try {
      fs.remove(fs.join(this.#workdir, name));
    } catch (error) {
      // The file is useless without its private key, and the next owner removes it.
      if (!(error instanceof IoError)) throw error;
    }
  }
}
