/**
 * A Sentinel client connects to any gateway that it is told about, with the same credentials. So a gateway may name
 * only those that admit the same clients as itself. Such gateways form an access class, which has its own primary and
 * its own list of gateways.
 */

import { crc32Of } from '../../base/bytes/crc32.js';
import type { GatewayConfig } from '../config/config.js';
import { isLoopback } from './loopback.js';

/** What a listener requires: no TLS, TLS, or TLS with a client certificate. */
export type Transport = 'tcp' | 'tls' | 'mtls';

/**
 * Returns the name of the class of a gateway that announces `address`, or undefined if protected mode would refuse the
 * clients that connect to it. The name is stored in the cluster, so it has too few bits of the password's checksum to
 * confirm a guessed password. `isOpen` is true if a client needs no login.
 */
export function accessClassOf(
  { password, isProtected }: GatewayConfig,
  address: string,
  transport: Transport,
  isOpen: boolean,
): string | undefined {
  if (password.length > 0) return `${transport}-${(crc32Of(password) & 0xffff).toString(16)}`;
  if (!isOpen) return `${transport}-users`;
  return isProtected && transport !== 'mtls' && !isLoopback(address) ? undefined : transport;
}
