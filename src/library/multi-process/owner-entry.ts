/**
 * Entry point of the thread that competes for a shared workdir, and then is its owner. The build bundles it with the
 * engine.
 */

import { errorToPlain } from '../../base/errors.js';
import { enterOwnerThread } from '../../env/members/owner-thread-env.js';
import { runOwner } from './owner/owner.js';

const { env, site, start, notify, stop, exit } = enterOwnerThread();
runOwner(env, site, start, notify, stop).then(
  () => exit(undefined),
  (error: unknown) => exit(errorToPlain(error)),
);
