/**
 * Kills migrations at random times, and runs them again until they complete:
 *
 *   npm run test:migrate -- --kills 200 --seed 1
 *
 * Each migration starts from a copy of one workdir with a known digest. The command, a node, or all of them are killed
 * with -9, and sometimes the migration is rolled back halfway. In the end every replica must have that digest.
 * The nodes listen on the default ports, so --port has no effect.
 */

import { integer, runDriver, settingsOf } from './chaos/flags.mjs';

await runDriver('migrate/migrations.ts', settingsOf(import.meta.url, { kills: integer(50) }));
