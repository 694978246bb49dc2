/** The scenarios of `nokv sim --scenario`. */

import type { Scenario } from '../run.js';
import { ACCESS } from './access.js';
import { ATOMIC } from './atomic/atomic.js';
import { BACKUP } from './backup/backup.js';
import { EMBEDDED_BACKUP } from './backup/embedded/embedded-backup.js';
import { ROLLBACK } from './backup/rollback.js';
import { CLUSTER } from './cluster.js';
import { INDEXES_SCENARIO } from './indexes/indexes.js';
import { UPGRADES } from './indexes/upgrades.js';
import { LOCKS } from './locks/locks.js';
import { MEMBERS } from './members/members.js';
import { ORDER } from './order.js';
import { PROGRESS } from './progress/progress.js';
import { RECOVER } from './recover.js';
import { REDIS } from './redis/redis.js';
import { ROUNDS } from './rounds/rounds.js';
import { STORAGE } from './storage.js';

export const DEFAULT_SCENARIO = 'cluster';

export const SCENARIOS: ReadonlyMap<string, Scenario> = new Map([
  [DEFAULT_SCENARIO, CLUSTER],
  ['access', ACCESS],
  ['atomic', ATOMIC],
  ['backup', BACKUP],
  ['embedded-backup', EMBEDDED_BACKUP],
  ['indexes', INDEXES_SCENARIO],
  ['locks', LOCKS],
  ['members', MEMBERS],
  ['order', ORDER],
  ['progress', PROGRESS],
  ['recover', RECOVER],
  ['redis', REDIS],
  ['rollback', ROLLBACK],
  ['rounds', ROUNDS],
  ['storage', STORAGE],
  ['upgrades', UPGRADES],
]);
