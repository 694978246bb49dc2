/** Parses node addresses of the form HOST:PORT. */

import type { ListenAddress } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { hidePassword } from '../../base/text/secrets.js';

export function isAddress(text: string): boolean {
  try {
    addressOf(text);
    return true;
  } catch {
    return false;
  }
}

/** Parses an address such as "10.0.0.7:20170", "[::1]:20170" or "node-1:20170". @throws NokvError NOKV_INVALID */
export function addressOf(text: string): ListenAddress {
  const match = /^(?:\[([0-9a-fA-F:.]+)\]|([^:/@\s[\]]+)):(\d{1,5})$/.exec(text.trim());
  const [host, port] = [match?.[1] ?? match?.[2], Number(match?.[3])];
  if (host !== undefined && port >= 1 && port <= 65_535) return { host, port };
  throw invalidAddress(text);
}

/**
 * Splits addresses at commas. @throws NokvError NOKV_INVALID if the text has a password, because no part of it must be
 * shown
 */
export function splitAddresses(text: string): string[] {
  if (hidePassword(text) !== text) throw invalidAddress(text);
  return text.split(',');
}

function invalidAddress(text: string): NokvError {
  const address = hidePassword(text);
  const credentials = address === text ? '' : ', and give the user and its password separately';
  return new NokvError('NOKV_INVALID', `Cannot read address "${address}"`, {
    hint: `Write it like 127.0.0.1:20170${credentials}`,
    details: { address },
  });
}

/** Returns the host of an address, or an empty string if the text is not an address. */
export function hostOf(text: string): string {
  if (!isAddress(text)) return '';
  const at = addressOf(text);
  return 'host' in at ? at.host : '';
}

/**
 * True for a wildcard address such as "0.0.0.0:20170". A node can listen on it, but other nodes cannot connect to it.
 */
export function isWildcard(text: string): boolean {
  return /^(0\.0\.0\.0|\[::\]):/.test(text.trim());
}
