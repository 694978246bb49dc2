/**
 * Runs the recipes of docs/guides/frameworks.md in the real frameworks. The driver installs them from the npm registry.
 */

import { describe, expect, it } from 'vitest';
import { IS_FULL } from '../support/depth.js';
import { hasLinux } from '../support/requires.js';
import { DRIVER_TIMEOUT, POSITIVE, reportOf } from './run-driver.js';

describe.runIf(IS_FULL)('the recipe', DRIVER_TIMEOUT, () => {
  if (!hasLinux()) return;

  it('for PM2 counts every request during a reload', async () => {
    expect(await reportOf('frameworks --only pm2')).toMatchObject({ pm2_requests: POSITIVE });
  });

  it('for Next.js with Tailwind keeps its rows across builds', async () => {
    expect(await reportOf('frameworks --only next')).toMatchObject({ next_static_pages: POSITIVE });
  });

  it('for Nuxt keeps its rows across builds', async () => {
    expect(await reportOf('frameworks --only nuxt')).toMatchObject({ nuxt_builds: 2 });
  });

  it('for SvelteKit keeps its rows across builds', async () => {
    expect(await reportOf('frameworks --only sveltekit')).toMatchObject({ sveltekit_builds: 2 });
  });
});
