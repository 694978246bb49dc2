/** The setting notify-keyspace-events: its letters as bits, and the messages that an event becomes. */

import {
  EVENT_EVICTED,
  EVENT_EXPIRED,
  EVENT_GENERIC,
  EVENT_HASH,
  EVENT_KEY_MISS,
  EVENT_LIST,
  EVENT_NEW,
  EVENT_SET,
  EVENT_STREAM,
  EVENT_STRING,
  EVENT_ZSET,
} from '../keyspace/events.js';
import type { Message } from '../relay.js';
import { databaseOf, keyOfRow } from '../rows/row-keys.js';

/** This class is accepted, but such events never occur. */
const EVENT_MODULE = 1 << 13;
/** Which channels get events. */
const BY_KEY = 1 << 14;
const BY_EVENT = 1 << 15;

/** In the order in which Redis prints them. */
const LETTERS: ReadonlyMap<string, number> = new Map([
  ['g', EVENT_GENERIC],
  ['$', EVENT_STRING],
  ['l', EVENT_LIST],
  ['s', EVENT_SET],
  ['h', EVENT_HASH],
  ['z', EVENT_ZSET],
  ['x', EVENT_EXPIRED],
  ['e', EVENT_EVICTED],
  ['t', EVENT_STREAM],
  ['d', EVENT_MODULE],
  ['n', EVENT_NEW],
  ['K', BY_KEY],
  ['E', BY_EVENT],
  ['m', EVENT_KEY_MISS],
]);
/** What A stands for. */
const ALL = 'g$lshzxetd';

export const EVENT_FLAGS_PROBLEM = "Invalid event class character. Use 'Ag$lshzxeKEtmdn'.";

/** undefined: a letter is unknown. */
export function parseEventFlags(text: string): number | undefined {
  let flags = 0;
  for (const letter of new Set(text)) {
    const bits = letter === 'A' ? parseEventFlags(ALL) : LETTERS.get(letter);
    if (bits === undefined) return undefined;
    flags |= bits;
  }
  return flags;
}

export function eventFlagsText(flags: number): string {
  let text = '';
  for (const [letter, bit] of LETTERS) if ((flags & bit) !== 0) text += letter;
  return text.replace(ALL, 'A');
}

/** The classes of events that become messages. */
export function publishedClasses(flags: number): number {
  return (flags & (BY_KEY | BY_EVENT)) === 0 ? 0 : flags;
}

/** Builds the messages for a keyspace event. They share no memory with `row`. */
export function eventMessages(flags: number, event: string, row: Uint8Array): Message[] {
  const db = databaseOf(row);
  const key = keyOfRow(row);
  const messages: Message[] = [];
  if ((flags & BY_KEY) !== 0) {
    const channel = Buffer.concat([Buffer.from(`__keyspace@${db}__:`), key]);
    messages.push({ channel, payload: Buffer.from(event), isShard: false });
  }
  if ((flags & BY_EVENT) !== 0) {
    const channel = Buffer.from(`__keyevent@${db}__:${event}`);
    messages.push({ channel, payload: Buffer.from(key), isShard: false });
  }
  return messages;
}
