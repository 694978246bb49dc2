import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { HAS_NAMED_PIPES, pipePath } from '../../../src/env/platform/sockets.js';
import { temporaryDirectory } from '../temp-directory.js';

/** Returns an unused path for a Unix socket, or on Windows for a named pipe. */
export const socketPath = (): string =>
  HAS_NAMED_PIPES ? pipePath(`nokv-test-${randomUUID()}`) : join(temporaryDirectory(), 'socket');
