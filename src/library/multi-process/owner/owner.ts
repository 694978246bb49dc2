/**
 * The owner of a database that several processes share. It is an ordinary writable database, in a thread of one
 * member's process, that executes the writes of all members. See docs/internals/members.md.
 */

import type { Env, FsFile, Listener, OwnerSite } from '../../../base/env.js';
import { errorToPlain, LockedError } from '../../../base/errors.js';
import { VERSIONS } from '../../../base/features.js';
import type { OwnerNotice, OwnerStart } from '../../../base/member-site.js';
import { runAll } from '../../../base/run-all.js';
import { aborted, sleepUntilAborted, unlessAborted } from '../../../base/time/aborted.js';
import { type Db, openDb } from '../../../engine/db.js';
import { withOwnerKeys } from '../owner-keys.js';
import { MemberServer } from './member-server.js';
import { Publisher } from './publisher.js';

const LOCK_POLL_MS = 20;

/**
 * Competes for the workdir, and serves its members until `stop` aborts or the owner retires. The caller sends the
 * notice `ended`, and must keep the thread alive until then. The simulator lowers `versionMax` to imitate the owner of
 * the previous release.
 * @throws (rejects) the errors of `open` and `Db.close`
 */
export async function runOwner(
  env: Env,
  site: OwnerSite,
  start: OwnerStart,
  notify: (notice: OwnerNotice) => void,
  stop: AbortSignal,
  versionMax: number = VERSIONS.member.newest,
): Promise<void> {
  const db = await compete(withOwnerKeys(env, start), start, notify, stop);
  if (db === undefined) return;
  const queue = db.parts.writeQueueOrThrow('share');
  let head: FsFile | undefined;
  let publisher: Publisher | undefined;
  let server: MemberServer | undefined;
  let listener: Pick<Listener, 'close'> | undefined;
  const serve = async (): Promise<void> => {
    head = site.createHead();
    publisher = new Publisher(db.parts, queue, head, site.block);
    server = new MemberServer(db, site, publisher, start.host);
    server.versionMax = versionMax;
    listener = await site.listen(server.accept);
    notify({ type: 'ready' });
    void site.sweep();
    await unlessAborted(aborted(server.retired), stop).catch(() => undefined);
  };
  await runAll('Cannot close cleanly: see errors', [
    serve,
    () => listener?.close(),
    // Responses that are due save their members the wait for the next owner.
    () => queue.untilPlacedSynced().catch(() => undefined),
    () => env.clock.nextTurn(),
    () => server?.close(),
    () => db.close(),
    () => publisher?.close(),
    () => head?.close(),
  ]);
}

async function compete(
  env: Env,
  { workdir, options }: OwnerStart,
  notify: (notice: OwnerNotice) => void,
  stop: AbortSignal,
): Promise<Db | undefined> {
  while (!stop.aborted) {
    try {
      return await openDb(env, workdir, options);
    } catch (error) {
      if (!(error instanceof LockedError)) throw error;
      notify({ type: 'locked', error: errorToPlain(error) });
    }
    await sleepUntilAborted(env.clock, LOCK_POLL_MS, stop);
  }
  return undefined;
}
