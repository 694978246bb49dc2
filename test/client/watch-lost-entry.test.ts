/** An entry that another leader has overwritten closes no version. */
import { expect, it } from 'vitest';
import { startCluster } from '../simulated-cluster.js';
import { text } from './intercept.js';

it('resumes a watch at a leader whose last write was overwritten in an earlier term', async () => {
  const world = await startCluster({ cuts: ['n'] });
  const admin = world.admin();
  const db = await world.connect();
  await world.pass(2_000);
  await world.settled(admin.transferLeader(1, 1));
  await world.settled(admin.transferLeader(2, 2));
  const hasty = await world.connect({ timeoutMs: 100 });
  const first = db.watch();
  await world.settled(hasty.put('a', 'seen'));
  const after = (await world.settled(first.next())).value?.token as string;
  await first.return();
  await world.settled(db.put('z', 'wanted'));

  world.partition(1, [2, 3]);
  await expect(world.settled(hasty.put('a', 'lost'))).rejects.toMatchObject({ outcome: 'unknown' });
  await world.pass(2_000);
  world.net.healAll();
  await world.pass(2_000);
  await world.settled(admin.transferLeader(1, 1));

  const { value: change } = await world.settled(db.watch({ after }).next(), 10_000);
  expect(change?.type === 'put' && text(change.value)).toBe('wanted');
  expect(text(await world.settled(db.get('a')))).toBe('seen');
});
