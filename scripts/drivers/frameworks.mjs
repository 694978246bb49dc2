/**
 * Runs the programs of docs/guides/several-processes.md in real frameworks, which it installs from the npm registry into a temporary
 * project, together with the packed library. Their telemetry and update checks are turned off.
 *
 *   npm run test:frameworks -- --only next
 *
 *   pm2    A cluster of three instances is reloaded under load. Every request must succeed, and must be counted once.
 *   next   An application with static pages runs in "next dev" with an edit, in "next build" with three workers, and in "next start".
 *
 *   --only LIST   default pm2,next
 */
import { list, runDriver, settingsOf } from './chaos/flags.mjs';

const settings = settingsOf(import.meta.url, { only: list(['pm2', 'next']) });
await runDriver('frameworks/test.ts', settings);
