/**
 * Runs a bank, counters, a defined collection and a watch in four processes that share one database, and kills or stops
 * one of them every few seconds. Windows cannot stop a process, and only Linux reports memory and descriptors.
 *
 *   npm run test:members -- --seconds 600
 *
 * Each process notes in a journal what it has started, what was acknowledged, and what its watch has delivered. The run
 * fails if:
 *
 *   - a call fails, or a process ends by itself;
 *   - a write is lost, applied twice, or out of order, also one of a process that was killed;
 *   - a write to the defined collection has the wrong result, a refused one has an effect, or an index differs from the
 *     rows;
 *   - a plain put overtakes earlier writes to the defined collection;
 *   - a snapshot has the wrong total, or a final balance differs from the one that the stored transfers give;
 *   - a read misses a write that another process has had acknowledged;
 *   - a watch skips or repeats a change, also when it resumes in the successor of a killed process;
 *   - memory or descriptors still grow, by the limits of test:memory. A run below 300 seconds only reports them.
 *
 * A killed process cannot show a leak, so the run has two parts. In the first two thirds, owners are killed, and one
 * process survives:
 * if it is the owner, it only reopens the database. In the last third, the owner survives while the other processes are
 * killed. The table of pauses has the longest wait for a write, in the other processes, after each fault.
 *
 * The run ends with imitated power cuts. All processes are killed at once, and the WAL loses all that lies beyond the
 * synced end in the head. No acknowledged write and no delivered change may be lost.
 *
 *   --seconds N   default 600
 *   --kills N     kills the owner N times, instead of the two parts
 *   --rate N      plain writes per second of each process, default 100; half as many go to the defined collection
 *   --every N     seconds between the faults, default 3
 *   --durability os|disk   default: that of the library
 */

import { integer, runDriver, settingsOf, text } from './chaos/flags.mjs';

const settings = settingsOf(import.meta.url, {
  seconds: integer(600, 1),
  kills: integer(undefined, 1),
  rate: integer(100, 1),
  every: integer(3, 1),
  durability: text(undefined),
});
await runDriver('members/test.ts', settings);
