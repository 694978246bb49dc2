/**
 * One attempt to open an outgoing connection. It tracks the stage that the attempt has reached, so that a failure names
 * its cause.
 */

import type { LookupFunction, Socket } from 'node:net';
import type { ListenAddress } from '../../base/env.js';
import { clearTimeout, setTimeout } from '../real-timers.js';
import { dialFailure, type DialStage } from './connection-failures.js';
import type { NameResolver } from './name-resolver.js';

export class Dial {
  readonly #path: string;
  readonly #names: NameResolver;
  #stage: DialStage = 'tcp';

  constructor(address: ListenAddress, names: NameResolver) {
    this.#path = 'path' in address ? address.path : addressText(address.host, address.port);
    this.#names = names;
  }

  /** The option `lookup` of the socket. Node calls it only for a host that is no IP address. */
  readonly lookup: LookupFunction = (name, { all }, done) => {
    this.#stage = 'dns';
    this.#names.resolve(name).then(
      (addresses) => {
        this.#stage = 'tcp';
        if (all === true) done(null, [...addresses]);
        else done(null, addresses[0]?.address ?? '', addresses[0]?.family);
      },
      (error: unknown) => done(error as NodeJS.ErrnoException, ''),
    );
  };

  /**
   * Calls `attach` synchronously in the socket's open event, so that no later event is missed. @throws (rejects) as
   * `Net.dial`
   */
  connected(socket: Socket, event: 'connect' | 'secureConnect', timeoutMs: number, attach: () => void): Promise<void> {
    return new Promise((resolve, reject) => {
      const fail = (errno: string, cause?: Error): void => {
        clearTimeout(timer);
        socket.destroy();
        reject(dialFailure(this.#path, this.#stage, errno, cause));
      };
      const timer = setTimeout(() => fail('ETIMEDOUT'), timeoutMs);
      const onError = (error: NodeJS.ErrnoException): void => fail(error.code ?? 'EIO', error);
      // The peer may close the connection during the TLS handshake without an error.
      const onClose = (): void => fail('ECONNRESET');
      socket.once('error', onError).once('close', onClose);
      if (event === 'secureConnect') socket.once('connect', () => (this.#stage = 'tls'));
      socket.once(event, () => {
        clearTimeout(timer);
        attach();
        socket.off('error', onError).off('close', onClose);
        resolve();
      });
    });
  }
}

/** Returns "HOST:PORT", or '' for the client side of a Unix socket, which has no address. */
export function addressText(host: string | undefined, port: number | undefined): string {
  if (host === undefined || port === undefined) return '';
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}
