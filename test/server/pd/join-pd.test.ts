import { expect, it } from 'vitest';
import { PD_REGION } from '../../../src/cluster/rpc/pd-region.js';
import { PdWorld } from '../../cluster/pd/pd-world.js';

/** Returns the number of voters in the region metadata of each member. */
const votersOf = (pd: PdWorld): number[] =>
  [...pd.members.values()].map(({ store }) => {
    const [peer] = [...store.peers].filter(({ regionId }) => regionId === PD_REGION);
    return peer?.region.confState.voters.length ?? 0;
  });

it('a member that lost its disk rejoins once it is told to', async () => {
  const pd = new PdWorld(1);
  await pd.start();
  const client = pd.client(undefined, 3000);
  await pd.settled(pd.ask(client));
  const lost = pd.pdLeader() ?? 1;
  pd.killPd(lost);
  pd.pdMachine(lost).replaceDisk();
  await expect(pd.settled(pd.startPd({ member: lost }))).rejects.toMatchObject({
    message: expect.stringContaining('workdir is empty') as string,
    hint: expect.stringMatching(/member lost its disk, start it with --join/) as string,
  });
  pd.killPd(lost);
  await pd.settled(pd.joinMember(lost));
  await pd.until(() => votersOf(pd).join() === '3,3,3');
  // The group now tolerates the loss of another member.
  pd.crash((lost % 3) + 1, 60_000);
  await pd.settled(pd.ask(client));
  expect(pd.judge).toMatchObject({ count: 2, problem: '' });
});

it('one member becomes three', async () => {
  const pd = new PdWorld(2);
  await pd.settled(pd.startPd({ isFirstStart: true, addresses: pd.pdAddresses([1]) }));
  const client = pd.client(undefined, 3000);
  await pd.settled(pd.ask(client));
  await pd.settled(pd.joinMember(2));
  await pd.settled(pd.joinMember(3));
  await pd.until(() => votersOf(pd).join() === '3,3,3');
  pd.crash(1, 100);
  await pd.settled(pd.ask(client));
  await pd.until(() => votersOf(pd).join() === '3,3,3');
  expect(pd.judge).toMatchObject({ count: 2, problem: '' });
});
