/** The test of frameworks.mjs. */

import { freePort } from '../../../test/support/port-blocks.js';
import type { Run } from '../chaos/run.js';
import { testNext } from './next.js';
import { testNuxt, testSvelteKit } from './node-servers.js';
import { testPm2 } from './pm2.js';

export async function test(run: Run, { only }: { readonly only: readonly string[] }): Promise<void> {
  const port = run.settings.port ?? (await freePort());
  if (only.includes('pm2')) await testPm2(run, port);
  if (only.includes('next')) await testNext(run, port);
  if (only.includes('nuxt')) await testNuxt(run, port);
  if (only.includes('sveltekit')) await testSvelteKit(run, port);
}
