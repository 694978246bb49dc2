/**
 * The process of the embedded database, which sends the result of its load to the driver. The driver bundles this file,
 * because a TypeScript loader would count in the memory of the process.
 */

import { createRequire } from 'node:module';
import { MIB } from '../../../src/base/limits.js';
import type * as Library from '../../../src/index.js';
import { Random } from '../chaos/run.js';
import { databaseTarget, type LoadPlan, runLoad } from './load.js';

const [library, workdir, seed, plan] = process.argv.slice(2) as [string, string, string, string];
// The channel closes if the driver dies.
process.once('disconnect', () => process.exit());
const { open } = createRequire(import.meta.url)(library) as typeof Library;
const db = await open(workdir, { memtableBytes: MIB, valueLogFileBytes: 4 * MIB, durability: 'os' });
const random = new Random(Number(seed));
process.send!(await runLoad(databaseTarget(db), JSON.parse(plan) as LoadPlan, random));
