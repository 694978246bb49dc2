/** Starts and stops an HTTP or HTTPS server. */

import type { Server } from 'node:http';
import { IoError } from '../../base/errors.js';

/** Resolves to the port, which the system chooses if `port` is 0. @throws (rejects) IoError */
export function listen(server: Server, host: string, port: number): Promise<number> {
  return new Promise((resolve, reject) => {
    server.once('error', (error: NodeJS.ErrnoException) => {
      const errno = error.code ?? 'EINVAL';
      const hint =
        errno === 'EADDRINUSE'
          ? 'Another process listens there: stop it, or choose another address'
          : 'Check the address';
      reject(new IoError({ op: 'listen', path: `${host}:${port}`, errno }, { cause: error, hint }));
    });
    server.listen(port, host, () => {
      const address = server.address();
      resolve(typeof address === 'object' && address !== null ? address.port : port);
    });
  });
}

/** Stops listening, and closes the open connections. */
export function closeServer(server: Server): Promise<void> {
  return new Promise((resolve) => {
    server.close(() => resolve());
    server.closeAllConnections();
  });
}
