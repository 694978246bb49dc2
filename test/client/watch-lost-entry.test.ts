/** An entry that another leader has overwritten closes no version. */
import { expect, it } from 'vitest';
import { ClusterAdmin } from '../../src/client/admin/cluster-admin.js';
import { text } from './intercept.js';
import { SplitWorld } from './split-world.js';

it('resumes a watch at a leader whose last write was overwritten in an earlier term', async () => {
  const world = await new SplitWorld(1, ['n']).start();
  const admin = new ClusterAdmin(world.addresses, { env: world.clientEnv() });
  const db = await world.connect();
  await world.world.run(2_000);
  await world.settled(admin.transferLeader(1, 1));
  await world.settled(admin.transferLeader(2, 2));
  const hasty = await world.connect({ timeoutMs: 100 });
  const first = db.watch();
  await world.settled(hasty.put('a', 'seen'));
  const after = (await world.settled(first.next())).value?.token as string;
  await first.return();
  await world.settled(db.put('z', 'wanted'));

  for (const other of ['10.0.0.2', '10.0.0.3']) {
    world.net.link('10.0.0.1', other).cut();
    world.net.link(other, '10.0.0.1').cut();
  }
  await expect(world.settled(hasty.put('a', 'lost'))).rejects.toMatchObject({ outcome: 'unknown' });
  await world.world.run(2_000);
  world.net.healAll();
  await world.world.run(2_000);
  await world.settled(admin.transferLeader(1, 1));

  const { value: change } = await world.settled(db.watch({ after }).next(), 10_000);
  expect(change?.type === 'put' && text(change.value)).toBe('wanted');
  expect(text(await world.settled(db.get('a')))).toBe('seen');
});
