/**
 * Sends what the connections of one owner have to say, once in each turn of the event loop: one write for all that came
 * together. Nothing is put into bytes before that, so that all of them share one buffer.
 */
import type { Clock, Connection } from '../../base/env.js';
import { FrameWriter } from './frame-writer.js';

export interface Speaker {
  readonly connection: Connection;
  /** Its last write was not taken at once: the next one will hardly be. */
  isSlow: boolean;
  /** Writes what it has to say. */
  compose(writer: FrameWriter): void;
}

export class TurnOutbox {
  readonly #clock: Clock;
  readonly #writer: FrameWriter;
  #speakers: Speaker[];
  readonly #flush = (): void => this.#speak();

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#writer = new FrameWriter();
    this.#speakers = [];
  }

  /** Once for each speaker and turn. */
  add(speaker: Speaker): void {
    this.#speakers.push(speaker);
    if (this.#speakers.length === 1) void this.#clock.nextTurn().then(this.#flush);
  }

  #speak(): void {
    const speakers = this.#speakers;
    this.#speakers = [];
    for (const speaker of speakers) {
      speaker.compose(this.#writer);
      if (!this.#writer.isEmpty) this.#send(speaker);
    }
    this.#writer.shrink();
  }

  #send(speaker: Speaker): void {
    const { connection } = speaker;
    const own = this.#writer.bytes.buffer;
    const pieces = this.#writer.take();
    const isCopied = speaker.isSlow || connection.bufferedBytes > 0;
    if (pieces.length > 1) connection.cork();
    for (const piece of pieces) {
      connection.write(isCopied && piece.buffer === own ? piece.slice() : piece);
    }
    if (pieces.length > 1) connection.uncork();
    speaker.isSlow = connection.bufferedBytes > 0;
    // The system has taken everything, or the connection keeps the buffer.
    if (speaker.isSlow && !isCopied) this.#writer.giveUpBuffer();
  }
}
