/** A `Level` on an in-memory disk, which persists for the next instance with the same location. */

import type { Env } from '../../../src/base/env.js';
import { Level, type LevelOpenOptions } from '../../../src/library/level/index.js';
import type { MemFs } from '../../../src/tools/sim/env/mem-fs.js';
import { createDbEnv } from '../../engine/db-fixture.js';
import { LocalMachine } from '../multi-process/local-machine.js';

/** The disk of each location. */
export const disks = new Map<string, MemFs>();
let processes = 0;

export class SimLevel<K = string, V = string> extends Level<K, V> {
  protected override createEnv(): Env {
    const env = createDbEnv(++processes, disks.get(this.location));
    disks.set(this.location, env.fs);
    return env;
  }
}

/** The machine of all instances of `MemberLevel`. */
export const machine = new LocalMachine();

/**
 * A `Level` with the option `multiProcess`. Its hooks do not see the option, because the suite of abstract-level
 * compares theirs.
 */
export class MemberLevel<K = string, V = string> extends Level<K, V> {
  override _open(options: LevelOpenOptions): Promise<void> {
    return super._open({ ...options, multiProcess: true });
  }

  protected override createEnv(): Env {
    return machine.start().env;
  }
}
