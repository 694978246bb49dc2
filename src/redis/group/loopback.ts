/** Recognizes the addresses that only the clients of one machine can reach. */

import { hostAndPort } from './sentinel.js';

export function isLoopback(address: string): boolean {
  return /^(localhost|::1|127\.[\d.]+)$/.test(hostAndPort(address.trim())[0]);
}
