/**
 * Starts the thread that competes for a shared workdir, and relays its notices and its log. The thread does not keep
 * the process alive.
 */

import { join } from 'node:path';
import type { Log, LogLevel } from '../../base/env.js';
import { errorToPlain, NokvError, type PlainError } from '../../base/errors.js';
import { OWNER_SOCKET_NAME, type OwnerNotice, type OwnerStart, type OwnerThread } from '../../base/member-site.js';
import { packagePlaces } from '../optional-package.js';
import { holderName } from '../platform/holder-name.js';
import type { JobLogLine } from '../workers/job-channel.js';
import { startThread } from '../workers/start-thread.js';
import { removeAtExit } from './exit-cleanup.js';
import { ownerCode } from './owner-code.js';

/** The owner's objects live for one request, so a small young generation costs no time and saves memory. */
const YOUNG_GENERATION_MIB = 12;

export interface ThreadSettings {
  readonly logLevel: LogLevel;
  readonly workerUrl?: URL | undefined;
}

/**
 * Node parses the code that it is given for a thread several times, which would add a seventh of a second to each
 * takeover.
 */
const RUN_CODE =
  "process.getBuiltinModule('node:vm').runInThisContext(process.getBuiltinModule('node:worker_threads').workerData.code)";

export interface OwnerThreadData {
  /** The code that RUN_CODE runs. */
  readonly code: string | undefined;
  readonly start: OwnerStart;
  readonly logLevel: LogLevel;
  readonly workerUrl: string | undefined;
  /** The lock names the command, and loads an optional package. */
  readonly argv: string[];
  readonly holderName: string;
  readonly packagePlaces: readonly (string | undefined)[];
}

export function startOwnerThread(
  start: OwnerStart,
  { logLevel, workerUrl }: ThreadSettings,
  log: Log,
  onNotice: (notice: OwnerNotice) => void,
): OwnerThread {
  const workerData: OwnerThreadData = {
    code: workerUrl === undefined ? ownerCode() : undefined,
    start,
    logLevel,
    workerUrl: workerUrl?.href,
    argv: process.argv,
    holderName: holderName(),
    packagePlaces: packagePlaces(),
  };
  const worker = startThread(workerUrl === undefined ? RUN_CODE : new URL('owner-entry.js', workerUrl), {
    workerData,
    name: 'nokv-owner',
    resourceLimits: { maxYoungGenerationSizeMb: YOUNG_GENERATION_MIB },
  });
  let error: PlainError | undefined = errorToPlain(threadEnded(undefined));
  // The thread runs no code when its process exits, so this thread removes its socket.
  let keepSocket: (() => void) | undefined;
  worker.on('message', (message: OwnerNotice | JobLogLine) => {
    if ('kind' in message) {
      log.write(message.level, message.event, message.fields);
    } else if (message.type !== 'ended') {
      if (message.type === 'ready') keepSocket = removeAtExit(join(start.workdir, OWNER_SOCKET_NAME));
      onNotice(message);
    } else {
      keepSocket?.();
      ({ error } = message);
      // Idle job threads and timers would keep the thread for some time.
      void worker.terminate();
    }
  });
  worker.on('error', (cause) => (error = errorToPlain(threadEnded(cause))));
  worker.on('exit', () => {
    keepSocket?.();
    onNotice({ type: 'ended', error });
  });
  worker.unref();
  return { stop: () => worker.postMessage('stop') };
}

function threadEnded(cause: unknown): NokvError {
  const reason = cause === undefined ? '' : ` (${errorToPlain(cause).message})`;
  return new NokvError('NOKV_IO', `Cannot own the database: its thread has ended unexpectedly${reason}`, {
    hint: 'See the cause of this error. The process may lack memory or file descriptors',
    cause,
  });
}
