/**
 * Opens databases that are closed when the running test has finished. Drivers import db-fixture.ts without vitest, so
 * this is a file of its own.
 */

import { onTestFinished } from 'vitest';
import { openSim } from './db-fixture.js';

interface Opened {
  readonly db: { close(): Promise<void> };
}

/**
 * Wraps a function that opens a database, so that the database is closed after the test. The test fails if the close
 * fails.
 */
export function closingAfterTest<Args extends unknown[], Result extends Opened>(
  open: (...args: Args) => Promise<Result>,
): (...args: Args) => Promise<Result> {
  return async (...args) => {
    const opened = await open(...args);
    onTestFinished(() => opened.db.close());
    return opened;
  };
}

export const openForTest = closingAfterTest(openSim);
