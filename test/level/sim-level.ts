/** A `Level` on an in-memory disk, which persists for the next instance with the same location. */
import type { Env } from '../../src/base/env.js';
import type { MemFs } from '../../src/sim/env/mem-fs.js';
import { Level } from '../../src/level/index.js';
import { createDbEnv } from '../engine/db-fixture.js';

const disks = new Map<string, MemFs>();
let processes = 0;

export class SimLevel<K = string, V = string> extends Level<K, V> {
  protected override createEnv(): Env {
    const env = createDbEnv(++processes, disks.get(this.location));
    disks.set(this.location, env.fs);
    return env;
  }
}
