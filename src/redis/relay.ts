/** How the gateways of one cluster hear of each other. A store with a single gateway has none. Page: docs/guides/redis-pubsub.md. */

/** Nobody alters its bytes. */
export interface Message {
  readonly channel: Uint8Array;
  readonly payload: Uint8Array;
  /** Of SPUBLISH. */
  readonly isShard: boolean;
}

export type ChannelName = Pick<Message, 'channel' | 'isShard'>;

/** Ends the calls of a listener. */
export type StopListening = () => void;

export type KeyListener = (
  row: Uint8Array,
  value: { readonly bytes: Uint8Array; readonly expiresAt: number } | undefined,
) => void;

export interface Relay {
  /** Of channel and payload together. */
  readonly messageBytesMax: number;
  /**
   * Passes messages to all other gateways, in the order of the calls. Resolves when they no longer depend on this process.
   * @throws NokvError (rejects) as a write does
   */
  send(messages: readonly Message[]): Promise<void>;
  /** What other gateways send from now on, each message once. `onGap`: some messages may be lost. */
  listen(onMessage: (message: Message) => void, onGap: () => void): StopListening;
  /** Tells other gateways that ask how many subscribers a channel has here. */
  answerCounts(count: (name: ChannelName) => number): StopListening;
  /** The subscribers of each channel at all other gateways. Keeps the names. @throws NokvError (rejects) as a write does */
  countElsewhere(names: readonly ChannelName[]): Promise<number[]>;
  /** Calls `onChange` after every write of a row from now on, and sometimes without one. One listener for each row. */
  watch(row: Uint8Array, onChange: () => void): StopListening;
  /** Tells every write of a key from now on; no value is a delete. `onGap`: some writes may be lost. */
  watchKeys(onWrite: KeyListener, onGap: () => void): StopListening;
  /** Tells the rows of keys that expire from now on. */
  watchExpiry(onExpired: (row: Uint8Array) => void): StopListening;
}
