/**
 * The interface through which the gateways of one cluster exchange messages and change notifications. The embedded
 * backend has a single gateway and no relay. See docs/guides/redis-pubsub.md.
 */

/** A published message. Its bytes must not be modified. */
export interface Message {
  readonly channel: Uint8Array;
  readonly payload: Uint8Array;
  /** True if it was published with SPUBLISH. */
  readonly isShard: boolean;
}

export type ChannelName = Pick<Message, 'channel' | 'isShard'>;

/** Unregisters a listener. */
export type StopListening = () => void;

export type KeyListener = (
  row: Uint8Array,
  value: { readonly bytes: Uint8Array; readonly expiresAt: number } | undefined,
) => void;

export interface Relay {
  /** The size limit for channel and payload together. */
  readonly messageBytesMax: number;
  /**
   * Passes messages to all other gateways, in the order of the calls. Resolves when they no longer depend on this
   * process.
   * @throws NokvError (rejects) as a write does
   */
  send(messages: readonly Message[]): Promise<void>;
  /**
   * Delivers each message that other gateways send from now on, once. `onGap` is called when messages may have been
   * lost.
   */
  listen(onMessage: (message: Message) => void, onGap: () => void): StopListening;
  /** Answers the requests of other gateways for the number of local subscribers of a channel. */
  answerCounts(count: (name: ChannelName) => number): StopListening;
  /**
   * Counts the subscribers of each channel on all other gateways. It retains `names`. @throws NokvError (rejects) as a
   * write does
   */
  countElsewhere(names: readonly ChannelName[]): Promise<number[]>;
  /** Calls `onChange` after every write of a row from now on, and sometimes without one. One listener for each row. */
  watch(row: Uint8Array, onChange: () => void): StopListening;
  /**
   * Reports every write of a key from now on; an undefined value means a delete. `onGap` is called when writes may have
   * been missed. With `isUrgent`, a write does not wait for a slow transaction on other keys. It may then be reported
   * twice and out of order, but the last report of a key is that of its newest write.
   */
  watchKeys(onWrite: KeyListener, onGap: () => void, isUrgent?: boolean): StopListening;
  /** Reports the row key of each key that expires from now on. */
  watchExpiry(onExpired: (row: Uint8Array) => void): StopListening;
}
