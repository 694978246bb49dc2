/**
 * One direction of a simulated TCP connection. Bytes arrive in order and exactly once until the connection breaks,
 * which drops the data in flight. Chunk boundaries may change in transit. A writer that outpaces the reader gets
 * backpressure.
 *
 *   write -> waiting (in the program's memory) -> in flight -> arrived -> read
 *            `bufferedBytes`                      at most `windowBytes` in these two
 */

import { crc32Of } from '../../../base/bytes/crc32.js';
import type { Prng } from '../../../base/prng.js';
import { EVENT_KINDS } from '../world/event-kind.js';
import type { SimProcess } from '../world/process.js';
import type { World } from '../world/world.js';
import type { Link } from './link.js';

/** The end that reads. */
export interface PipeReader {
  readonly process: SimProcess;
  readonly isReading: boolean;
  /** What happens to an arriving chunk: it is accepted, answered with a reset, or dropped silently. */
  readonly reception: 'open' | 'refused' | 'silence';
  /** Delivers bytes, within an event of the reader's process. */
  takeBytes(bytes: Buffer): void;
  takeEnd(): void;
}

/** The end that writes. */
export interface PipeWriter {
  readonly process: SimProcess;
  /** Called when the buffer has drained after `write` returned false. */
  onRoom(): void;
  /** The other side answered that there is no such connection. */
  onRefused(): void;
}

/** The high-water mark at which `write` returns false, as in a Node socket. */
const ENOUGH_BYTES = 16 * 1024;
/** One in this many chunks is split in two. */
const SPLIT_ONE_IN = 24;
const REPEAT_US = 200_000;
const REPEAT_US_MAX = 30_000_000;

export class Pipe {
  readonly #world: World;
  readonly #random: Prng;
  readonly #windowBytes: number;
  /** The forward link, and the reverse link that carries acknowledgements. */
  readonly #link: Link;
  readonly #backLink: Link;
  readonly #writer: PipeWriter;
  readonly #reader: PipeReader;
  #waiting: Uint8Array[] = [];
  #waitingBytes = 0;
  #isEnding = false;
  #isEndSent = false;
  #needsDrain = false;
  #isFlushing = false;
  /** The number of bytes that are in flight or have arrived unread. */
  #takenBytes = 0;
  #lastArrivalUs = 0;
  /** The chunks held up by a cut link. An undefined element marks the end of the stream. */
  #stalled: (Buffer | undefined)[] = [];
  #arrived: (Buffer | undefined)[] = [];
  #isReading = false;
  #isBroken = false;
  /** The delay before the next retransmission to an unresponsive machine, or 0 if none is pending. */
  #repeatUs = 0;
  readonly #flush = (): void => this.#send();
  readonly #resume = (): void => this.#retry();

  constructor(
    world: World,
    random: Prng,
    windowBytes: number,
    links: { readonly there: Link; readonly back: Link },
    ends: { readonly writer: PipeWriter; readonly reader: PipeReader },
  ) {
    this.#world = world;
    this.#random = random;
    this.#windowBytes = windowBytes;
    this.#link = links.there;
    this.#backLink = links.back;
    this.#writer = ends.writer;
    this.#reader = ends.reader;
  }

  get waitingBytes(): number {
    return this.#waitingBytes;
  }

  /**
   * Returns false if the writer should wait for `onRoom`. The bytes are copied only when the simulated kernel takes
   * them, after this event at the earliest.
   */
  write(bytes: Uint8Array): boolean {
    if (this.#isBroken || this.#isEnding || bytes.length === 0) return true;
    this.#waiting.push(bytes);
    this.#waitingBytes += bytes.length;
    this.#flushSoon();
    this.#needsDrain ||= this.#waitingBytes >= ENOUGH_BYTES;
    return !this.#needsDrain;
  }

  /** Ends the stream after the bytes already written. */
  end(): void {
    if (this.#isEnding) return;
    this.#isEnding = true;
    this.#flushSoon();
  }

  /**
   * Drops the bytes still in the program's memory. The reader gets what the kernel has taken, and then the end of the
   * stream.
   */
  abandon(): void {
    this.#waiting = [];
    this.#waitingBytes = 0;
    this.#isEnding = true;
    this.#sendEnd();
  }

  /** Breaks the pipe, so that it delivers nothing more. */
  break(): void {
    this.#isBroken = true;
    this.#waiting = [];
    this.#waitingBytes = 0;
    this.#stalled = [];
    this.#arrived = [];
  }

  /** Resumes delivery after the reader paused. */
  readOn(): void {
    if (this.#arrived.length > 0) this.#readSoon();
  }

  /** Several writes of one event go out together. */
  #flushSoon(): void {
    if (this.#isFlushing) return;
    this.#isFlushing = true;
    queueMicrotask(this.#flush);
  }

  #send(): void {
    this.#isFlushing = false;
    if (this.#isBroken || this.#writer.process.isDead) return;
    const room = this.#windowBytes - this.#takenBytes;
    if (room > 0 && this.#waitingBytes > 0) this.#transmitPieces(this.#takeWaiting(room));
    if (this.#waitingBytes > 0) return;
    if (this.#needsDrain) {
      this.#needsDrain = false;
      this.#writer.process.post(0, EVENT_KINDS.drain, () => this.#writer.onRoom());
    }
    if (this.#isEnding) this.#sendEnd();
  }

  #sendEnd(): void {
    if (this.#isBroken || this.#isEndSent) return;
    this.#isEndSent = true;
    this.#transmit(undefined);
  }

  /** Copies up to `bytesMax` waiting bytes, as the kernel would. */
  #takeWaiting(bytesMax: number): Buffer {
    const taken = Buffer.allocUnsafeSlow(Math.min(bytesMax, this.#waitingBytes));
    let at = 0;
    let pieces = 0;
    for (const piece of this.#waiting) {
      const rest = taken.length - at;
      if (rest === 0) break;
      taken.set(piece.length > rest ? piece.subarray(0, rest) : piece, at);
      if (piece.length > rest) {
        this.#waiting[pieces] = piece.subarray(rest);
        break;
      }
      at += piece.length;
      pieces++;
    }
    this.#waiting.splice(0, pieces);
    this.#waitingBytes -= taken.length;
    this.#takenBytes += taken.length;
    return taken;
  }

  #transmitPieces(bytes: Buffer): void {
    this.#world.trace.mix(crc32Of(bytes));
    if (bytes.length > 1 && this.#random.below(SPLIT_ONE_IN) === 0) {
      const cut = 1 + this.#random.below(bytes.length - 1);
      this.#transmit(bytes.subarray(0, cut));
      this.#transmit(bytes.subarray(cut));
    } else {
      this.#transmit(bytes);
    }
  }

  #transmit(piece: Buffer | undefined): void {
    const atUs = this.#world.nowUs + this.#link.travelUs(piece?.length ?? 0);
    this.#lastArrivalUs = Math.max(this.#lastArrivalUs, atUs);
    this.#world.at(this.#lastArrivalUs, undefined, EVENT_KINDS.network, () => this.#arrive(piece));
  }

  #arrive(piece: Buffer | undefined): void {
    if (this.#isBroken) return;
    if (this.#link.isCut || this.#stalled.length > 0) {
      this.#stalled.push(piece);
      this.#link.whenHealed(this.#resume);
      return;
    }
    const { reception } = this.#reader;
    if (reception === 'silence') {
      this.#repeat(piece);
      return;
    }
    if (reception === 'refused') {
      if (piece !== undefined) this.#refuse();
      return;
    }
    this.#arrived.push(piece);
    if (this.#arrived.length > 1) return;
    if (this.#reader.process.isBusy || !this.#reader.isReading) this.#readSoon();
    else this.#world.call(this.#reader.process, () => this.#read());
  }

  #retry(): void {
    this.#world.at(this.#world.nowUs + this.#link.retryUs(), undefined, EVENT_KINDS.network, () => {
      const pieces = this.#stalled;
      this.#stalled = [];
      for (const piece of pieces) this.#arrive(piece);
    });
  }

  /**
   * Retransmits a chunk to an unresponsive machine with exponential backoff, until the machine answers with a reset.
   */
  #repeat(piece: Buffer | undefined): void {
    if (this.#repeatUs > 0) return;
    this.#repeatUs = REPEAT_US;
    const again = (): void => {
      if (this.#isBroken) return;
      if (this.#reader.reception === 'silence') {
        this.#repeatUs = Math.min(this.#repeatUs * 2, REPEAT_US_MAX);
        this.#world.at(this.#world.nowUs + this.#repeatUs, undefined, EVENT_KINDS.network, again);
        return;
      }
      this.#repeatUs = 0;
      this.#arrive(piece);
    };
    this.#world.at(this.#world.nowUs + this.#repeatUs, undefined, EVENT_KINDS.network, again);
  }

  #refuse(): void {
    if (this.#backLink.isCut) {
      this.#backLink.whenHealed(() => this.#refuse());
      return;
    }
    const atUs = this.#world.nowUs + this.#backLink.travelUs(0);
    this.#world.at(atUs, undefined, EVENT_KINDS.network, () => this.#writer.onRefused());
  }

  #readSoon(): void {
    if (this.#isReading) return;
    this.#isReading = true;
    this.#reader.process.post(0, EVENT_KINDS.data, () => {
      this.#isReading = false;
      this.#read();
    });
  }

  /** Delivers one chunk per event, like one read of a socket. */
  #read(): void {
    if (!this.#reader.isReading || this.#isBroken || this.#arrived.length === 0) return;
    const piece = this.#arrived.shift();
    if (this.#arrived.length > 0) this.#readSoon();
    if (piece === undefined) {
      this.#reader.takeEnd();
      return;
    }
    this.#acknowledge(piece.length);
    this.#reader.takeBytes(piece);
  }

  /** Acknowledges bytes that were read, which opens the sender's window. */
  #acknowledge(bytes: number): void {
    if (this.#backLink.isCut) {
      this.#backLink.whenHealed(() => this.#acknowledge(bytes));
      return;
    }
    this.#takenBytes -= bytes;
    if (this.#waitingBytes === 0) return;
    const atUs = this.#world.nowUs + this.#backLink.travelUs(0);
    this.#world.at(atUs, undefined, EVENT_KINDS.network, this.#flush);
  }
}
