/** Parses the value of a flag that names an address to listen on. */

import { NokvError } from '../../base/errors.js';

/**
 * Accepts "127.0.0.1:6380", "[::1]:6380", and ":6380" for every address of the machine. @throws NokvError NOKV_INVALID
 */
export function parseListenAddress(text: string): { readonly host: string; readonly port: number } {
  const match = /^(?:\[([^\]]+)\]|([^:]*)):(\d{1,5})$/.exec(text);
  const port = Number(match?.[3]);
  if (match === null || port > 65_535) {
    throw new NokvError('NOKV_INVALID', `Cannot read address "${text}": write it like 127.0.0.1:6380`, {
      hint: 'Give a host, a colon and a port',
    });
  }
  const host = match[1] ?? match[2] ?? '';
  return { host: host === '' ? '::' : host, port };
}
