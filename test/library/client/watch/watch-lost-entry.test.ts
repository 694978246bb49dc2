/** An entry that another leader has overwritten closes no version. */

import { expect, it } from 'vitest';
import { text } from '../../../support/utf8.js';
import { loseLastWrite } from '../support/lost-write.js';

it('resumes a watch at a leader whose last write was overwritten in an earlier term', async () => {
  const { world, db, after } = await loseLastWrite();
  const { value: change } = await world.settled(db.watch({ after }).next(), 10_000);
  expect(change?.type === 'put' && text(change.value)).toBe('wanted');
  expect(text(await world.settled(db.get('a')))).toBe('seen');
});
