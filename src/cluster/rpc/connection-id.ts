/** The id of a client connection, such as `store1-3fa9c2d1e07b-17`: the node, its run, and a serial number. */

import { isPdStore, pdMemberOf, pdStoreId } from './pd-region.js';

/** `run` is random hexadecimal text that differs for each start of the node. */
export function connectionId(storeId: number, run: string, serial: number): string {
  return `${isPdStore(storeId) ? `pd${pdMemberOf(storeId)}` : `store${storeId}`}-${run}-${serial}`;
}

/** Returns the store id of the node that has the connection, or undefined if the text is not an id. */
export function nodeOfConnection(id: string): number | undefined {
  const [, kind, number] = /^(store|pd)([1-9]\d{0,14})-[\da-f]+-\d+$/.exec(id) ?? [];
  if (kind === undefined) return undefined;
  return kind === 'pd' ? pdStoreId(Number(number)) : Number(number);
}
