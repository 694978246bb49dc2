/**
 * Runs the recovery matrix (test/recovery): every state in which a crash, corruption or a manual edit may leave a
 * workdir, and the result of opening it. Arguments select the cases whose names contain them.
 *
 *   npm run test:recovery -- CURRENT half-finished
 */

import { register } from 'tsx/esm/api';
import { answerHelp } from '../lib/usage.mjs';

answerHelp(import.meta.url);

process.env.NOKV_INVARIANTS ??= '1';
register();
const { main } = await import('../../test/recovery/main.ts');
process.exitCode = await main(process.argv.slice(2));
