/**
 * Real processes whose thread pool stays blocked until their syncs have ended. Each process must also end by itself.
 */

import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { describe, expect, it } from 'vitest';
import { hasPosix } from '../support/requires.js';
import { bundleFixture } from './fixtures/bundle.js';
import { temporaryDirectory } from './temp-directory.js';

describe.runIf(hasPosix('FIFOs'))('a blocked thread pool', () => {
  it.each([
    ['delays no sync, lock, heartbeat or removal', 'calls', true],
    ['delays no sync of a worker', 'in a worker', true],
    ['delays no sync that was requested just before it was blocked', 'just after a sync', true],
    ['leaves the error of a sync intact', 'error', expect.stringMatching(/^(EINVAL|ENOTSUP)$/)],
    ['runs the sync later if no thread can start', 'no threads', 'synced'],
    ['fails the sync of a thread that dies, and only that one', 'dying thread', ['EIO', 'synced']],
    ['is not looked for by a server that only syncs', 'requests of a server', 5],
    ['delays no sync of a server whose own reads have blocked it', 'reads of a server', 'synced'],
  ])('%s', async (_, scenario, expected: unknown) => {
    const args = [bundleFixture('blocked-pool', temporaryDirectory()), scenario, temporaryDirectory()];
    const env = { ...process.env, UV_THREADPOOL_SIZE: '4' };
    const { stdout, stderr } = await promisify(execFile)(process.execPath, args, { env });
    expect([JSON.parse(stdout), stderr]).toEqual([expected, '']);
  });
});
