/**
 * The environment inside the thread that owner-thread.ts starts. It has only what the owner needs, which keeps its code
 * small.
 */

import { parentPort, workerData } from 'node:worker_threads';
import { assert } from '../../base/assert.js';
import type { Env, OwnerSite } from '../../base/env.js';
import type { PlainError } from '../../base/errors.js';
import type { OwnerNotice, OwnerStart } from '../../base/member-site.js';
import { NodeClock } from '../node-clock.js';
import { NodeFs } from '../node-fs.js';
import { createNodeHost } from '../node-host.js';
import { NodeMemory } from '../node-memory.js';
import { NodeRandom } from '../node-random.js';
import { nodeThreadMemory } from '../node-thread-memory.js';
import { inheritPackagePlaces } from '../optional-package.js';
import { inheritHolderName } from '../platform/holder-name.js';
import { usePlatformQuoting } from '../platform/shells.js';
import { forwardingLog } from '../workers/job-channel.js';
import { NodeExecutor } from '../workers/node-executor.js';
import { createHead } from './head-file.js';
import type { OwnerThreadData } from './owner-thread.js';
import { hasOlderMember, livingMembers, sweep } from './presence.js';
import { openTransport } from './transport.js';

export interface OwnerThreadParts {
  readonly env: Env;
  readonly site: OwnerSite;
  readonly start: OwnerStart;
  readonly notify: (notice: OwnerNotice) => void;
  /** Aborts when the member stops the thread. */
  readonly stop: AbortSignal;
  /** Reports that the workdir is released. The member then ends the thread. */
  readonly exit: (error: PlainError | undefined) => void;
}

export function enterOwnerThread(): OwnerThreadParts {
  const port = parentPort;
  assert(port !== null, 'owner: started outside a worker thread');
  const { start, logLevel, workerUrl, argv, holderName, packagePlaces } = workerData as OwnerThreadData;
  process.argv = argv;
  inheritHolderName(holderName);
  inheritPackagePlaces(packagePlaces);
  usePlatformQuoting();
  const log = forwardingLog(port, logLevel);
  const host = { ...createNodeHost(), isOwner: true };
  const executor = new NodeExecutor({
    log,
    logLevel,
    ...(workerUrl === undefined ? {} : { workerUrl: new URL(workerUrl) }),
  });
  const env = {
    clock: new NodeClock(),
    random: new NodeRandom(),
    fs: new NodeFs({ host }),
    executor,
    log,
    host,
    memory: new NodeMemory(),
    threadMemory: nodeThreadMemory(),
  };
  const { workdir } = start;
  const transport = openTransport(workdir, env);
  const site: OwnerSite = {
    listen: (accept) => transport.listen(accept),
    createHead: () => createHead(workdir),
    // Putting the thread to sleep and waking it would take longer.
    block: (ms) => {
      for (const endMs = env.clock.monotonicMs() + ms; env.clock.monotonicMs() < endMs;);
    },
    livingMembers: () => livingMembers(transport),
    hasOlderMember: () => hasOlderMember(transport),
    sweep: () => sweep(transport),
  };
  const stopping = new AbortController();
  // The listener also keeps the thread alive.
  port.on('message', () => stopping.abort());
  const notify = (notice: OwnerNotice): void => port.postMessage(notice);
  return {
    env,
    site,
    start,
    notify,
    stop: stopping.signal,
    exit: (error) => notify({ type: 'ended', error }),
  };
}
