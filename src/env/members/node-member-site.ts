/** A shared workdir on the real machine, as its members reach it. */

import { existsSync } from 'node:fs';
import { dirname } from 'node:path';
import type { Env, Fs, MemberSite } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { holderOf, isSharedDisk } from '../lock/directory-lock.js';
import { clearTimeout, setTimeout } from '../real-timers.js';
import { openHead } from './head-file.js';
import { isHolderAlive } from './holder-probe.js';
import { withMachineTime } from './machine-clock.js';
import { startOwnerThread, type ThreadSettings } from './owner-thread.js';
import { announce, livingMembers } from './presence.js';
import { openTransport } from './transport.js';

const FOREVER_MS = 2 ** 31 - 1;

export interface SiteSettings extends ThreadSettings {
  /** The real disk, which the owner's thread uses. */
  readonly fs: Fs;
}

/** Implements `Env.memberSite`. */
export function openMemberSite(workdir: string, user: Env, settings: SiteSettings): MemberSite {
  const obstacle = obstacleIn(workdir, user, settings);
  if (obstacle !== undefined) {
    throw new NokvError('NOKV_INVALID', `Cannot open ${workdir} with multiProcess: ${obstacle}`, {
      details: { workdir, option: 'multiProcess' },
      hint: 'Open it in one process without the option, or serve it to the others with "nokv redis"',
    });
  }
  const transport = openTransport(workdir, user);
  // The timer exists only to be referenced. One that has fired would not keep the process alive.
  const anchor: NodeJS.Timeout = setTimeout(() => anchor.refresh(), FOREVER_MS).unref();
  return {
    clock: withMachineTime(user.clock),
    dial: (open) => transport.dial(open),
    isOwnerless: () => transport.isOwnerless(),
    openHead: () => openHead(workdir),
    announce: () => announce(transport),
    livingMembers: () => livingMembers(transport),
    holder: () => holderOf(workdir, user.host),
    isHolderAlive: () => isHolderAlive(workdir, user.host),
    startOwner: (start, onNotice) => startOwnerThread(start, settings, user.log, onNotice),
    keepAlive: (isOn) => {
      if (isOn) anchor.ref();
      else anchor.unref();
    },
    close: () => clearTimeout(anchor),
  };
}

function obstacleIn(workdir: string, user: Env, { fs }: SiteSettings): string | undefined {
  // All fields of the real file system are private, so an own property is a method that the program has replaced.
  if (user.fs !== fs || Object.keys(fs).length > 0) {
    return 'the environment has its own file system, which other processes would bypass';
  }
  let existing = workdir;
  while (!existsSync(existing) && dirname(existing) !== existing) existing = dirname(existing);
  return isSharedDisk(existing) ? 'it is not on a local disk' : undefined;
}
