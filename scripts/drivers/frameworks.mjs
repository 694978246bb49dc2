/**
 * Runs the programs of docs/guides/frameworks.md in real frameworks, which it installs from the npm registry into a
 * temporary project, together with the packed library. Their telemetry and update checks are turned off.
 *
 *   npm run test:frameworks -- --only next
 *
 *   pm2         Three instances are reloaded under load, also over keep-alive connections. Every request must be
 *               counted once.
 *   next        An application with Tailwind and static pages runs in "next dev" with an edit, and then as a standalone
 *               build.
 *   nuxt        An application runs as a production build.
 *   sveltekit   An application runs as a production build.
 *
 * Each production build writes a row, which a second build must read.
 *
 *   --only LIST   default pm2,next,nuxt,sveltekit
 */

import { list, runDriver, settingsOf } from './chaos/flags.mjs';

const settings = settingsOf(import.meta.url, { only: list(['pm2', 'next', 'nuxt', 'sveltekit']) });
await runDriver('frameworks/test.ts', settings);
