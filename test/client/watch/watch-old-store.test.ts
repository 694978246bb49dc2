import { expect, it } from 'vitest';
import { startCluster } from '../../support/simulated-cluster.js';
import { text } from '../../support/utf8.js';
import { intercept, refusal } from '../support/intercept.js';

it('continues a watch after the final refusal of a 880dfc0 store that shuts down during its scan', async () => {
  const world = await startCluster({ stores: [1] });
  const db = await world.connect();
  let refusals = 0;
  intercept((call, handle) =>
    call.kind === 'changes' && call.after !== undefined && ++refusals === 1 ? refusal('NOKV_CLOSED') : handle(),
  );
  const watch = db.watch();
  await world.settled(db.put('a', '1'));
  const { value: change } = await world.settled(watch.next());
  expect(change?.type === 'put' && text(change.value)).toBe('1');
  expect(refusals).toBeGreaterThan(1);
  await world.settled(db.close());
});
