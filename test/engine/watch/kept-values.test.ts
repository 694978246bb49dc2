/** Tests how the space reports account for large values that are kept for watchers. */

import { expect, it } from 'vitest';
import { openInspection } from '../../../src/engine/inspect/open-inspection.js';
import { spaceReport } from '../../support/space-report.js';
import { WORKDIR } from '../db-fixture.js';
import { openWatched } from './watch-fixture.js';

it('names the watchers as the reason, and promises none of that space', async () => {
  const { db, env } = await openWatched();
  db.watch();
  for (let i = 0; i < 20; i++) await db.put('large', new Uint8Array(20_000));
  await db.compact();
  const [oldest] = await db.collectValueLog();
  expect(oldest).toMatchObject({ verdict: 'watched', liveBytes: 0 });
  await db.close();
  const inspection = openInspection(env, WORKDIR);
  const { actions } = spaceReport(inspection, 0.5);
  inspection.close();
  expect(actions.map((action) => action.returns_bytes)).toEqual([0, 0, 0]);
});
