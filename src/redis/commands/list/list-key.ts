/** Opens and saves the list of a key. */

import { EVENT_GENERIC, EVENT_LIST } from '../../keyspace/events.js';
import type { Keyspace } from '../../keyspace/keyspace.js';
import { List } from '../../types/list/list.js';

/** Opens a list, or returns undefined if the key does not exist. @throws WRONG_TYPE */
export function openList(keyspace: Keyspace, key: Buffer): List | undefined {
  const collection = keyspace.open(key, 'list');
  return collection === undefined ? undefined : new List(collection);
}

/** Saves a changed list and sends its events. */
export function saveList(keyspace: Keyspace, key: Buffer, list: List, event: string): void {
  list.save();
  keyspace.notify(EVENT_LIST, event, key);
  if (list.length === 0) keyspace.notify(EVENT_GENERIC, 'del', key);
}
