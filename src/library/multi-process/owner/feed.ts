/**
 * The owner's side of a member's watch. It reads changes only while the member has a pull open, so a slow consumer
 * costs no more memory than it does in a database with one process.
 */

import { ClosedError } from '../../../base/errors.js';
import { KIB } from '../../../base/limits.js';
import type { Change } from '../../../base/rows/change.js';
import type { DbParts } from '../../../engine/parts.js';
import { hubOf } from '../../../engine/watch/hub.js';
import { Watcher } from '../../../engine/watch/watcher.js';
import type { Pull, Pulled } from '../calls.js';
import { violation } from '../protocol.js';
import type { ConnectedMember } from './connected-member.js';

/** A batch ends once it has this size. */
const BATCH_BYTES = 128 * KIB;
const CHANGE_BYTES = 64;

interface OpenPull {
  readonly resolve: (pulled: Pulled | undefined) => void;
  readonly reject: (error: unknown) => void;
}

export class Feed {
  readonly #parts: DbParts;
  readonly #member: ConnectedMember;
  readonly #watcher: Watcher;
  #changes: Change[] = [];
  #bytes = 0;
  /** The last token that the member has got. */
  #token: string;
  #pull: OpenPull | undefined = undefined;
  #isSending = false;
  #isOver = false;
  #error: unknown = undefined;
  #wake: () => void = () => undefined;

  /** @throws ClosedError, IoError */
  constructor(parts: DbParts, member: ConnectedMember, { range, after, skipped, isTransient }: Pull) {
    this.#parts = parts;
    this.#member = member;
    this.#token = after;
    this.#watcher = new Watcher(parts, hubOf(parts), range, {
      after,
      isTransient,
      signal: undefined,
    });
    void this.#read(skipped);
  }

  /** Resolves when there are changes or the token has advanced, and to undefined if the member has ended the watch. */
  pull(): Promise<Pulled | undefined> {
    if (this.#pull !== undefined) throw violation('two pulls of one watch');
    return new Promise((resolve, reject) => {
      this.#pull = { resolve, reject };
      this.#wake();
      this.#sendSoon();
    });
  }

  /**
   * True if the member waits for changes, and has received all that are visible. All idle feeds have the same `token`.
   */
  get isIdle(): boolean {
    return this.#pull !== undefined && this.#changes.length === 0 && this.#watcher.isIdle;
  }

  get token(): string | undefined {
    return this.#watcher.durableToken;
  }

  /**
   * Notes that the caller reports the `token` of this idle feed to the member. Returns false if the member has it
   * already.
   */
  advance(token: string): boolean {
    const isNew = token !== this.#token;
    this.#token = token;
    return isNew;
  }

  /** Continues after the member's connection was congested. */
  resume(): void {
    this.#wake();
  }

  /** Answers the open pull if the token has advanced, even without changes. */
  sendToken(): void {
    const { token } = this;
    if (token !== undefined && token !== this.#token && !this.#isOver) this.#send(token);
  }

  end(): void {
    this.#watcher.end();
    this.#wake();
    this.#pull?.resolve(undefined);
    this.#pull = undefined;
  }

  async #read(skipped: number): Promise<void> {
    try {
      for (let count = 1; ; count++) {
        while (this.#mustWait()) await new Promise<void>((resolve) => (this.#wake = resolve));
        const { done, value: change } = await this.#watcher.next();
        if (done === true) break;
        if (count <= skipped) continue;
        this.#changes.push(change);
        this.#bytes += bytesOf(change);
        this.#sendSoon();
      }
    } catch (error) {
      this.#error = error;
    }
    this.#isOver = true;
    this.#sendSoon();
  }

  #mustWait(): boolean {
    const isFull = this.#pull === undefined || this.#bytes >= BATCH_BYTES || this.#member.channel.isCongested;
    return isFull && this.#watcher.isOpen;
  }

  /** The changes that become available in one turn of the event loop share a batch. */
  #sendSoon(): void {
    if (this.#isSending || this.#pull === undefined || (this.#changes.length === 0 && !this.#isOver)) return;
    this.#isSending = true;
    void this.#parts.env.clock.nextTurn().then(() => {
      this.#isSending = false;
      if (this.#changes.length > 0) this.#send(this.#token);
      else if (this.#isOver) this.#pull?.reject(this.#error ?? new ClosedError('watch'));
    });
  }

  /** `idleToken` applies if there are no changes. */
  #send(idleToken: string): void {
    const [pull, changes] = [this.#pull, this.#changes];
    if (pull === undefined) return;
    [this.#pull, this.#changes, this.#bytes] = [undefined, [], 0];
    this.#token = changes.at(-1)?.token ?? idleToken;
    pull.resolve({ changes, token: this.#token });
  }
}

function bytesOf(change: Change): number {
  if (change.type === 'deleteRange') return CHANGE_BYTES + change.start.length + (change.end?.length ?? 0);
  return CHANGE_BYTES + change.key.length + (change.type === 'put' ? change.value.length : 0);
}
