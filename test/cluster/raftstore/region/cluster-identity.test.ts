import { expect, it } from 'vitest';
import { nextAgreementStep } from '../../../../src/cluster/raftstore/region/cluster-identity.js';
import { createSimEnv } from '../../../../src/tools/sim/env/sim-env.js';
import { seeds } from '../../../support/depth.js';

it('all members decide on one identity, however their messages are delayed or repeated', () => {
  for (const seed of seeds(100, 300)) {
    const { random } = createSimEnv(seed);
    const pick = <T>(list: readonly T[]): T => list[random.u32() % list.length]!;
    const members = Array.from({ length: 2 + (seed % 4) }, () => ({
      /** Everything that the member has sent so far; any of it may still arrive. */
      sent: [0],
      decided: 0,
      heard: new Map<object, number>(),
    }));
    for (let step = 0; step < 20_000 && members.some(({ decided }) => decided === 0); step++) {
      const [member, from] = [pick(members), pick(members)];
      if (member.decided !== 0) continue;
      if (from !== member) {
        member.heard.set(from, random.u32() % 4 === 0 ? pick(from.sent) : from.sent.at(-1)!);
        // The answer of a member that has decided is rare here, so that several members decide by themselves.
        if (random.u32() % 50 === 0) member.decided = from.decided;
        continue;
      }
      const heard = members.filter((one) => one !== member).map((one) => member.heard.get(one));
      const next = nextAgreementStep(member.sent.at(-1)!, heard, random);
      if (next.kind === 'propose') member.sent.push(next.identity);
      if (next.kind === 'decide') member.decided = next.identity;
    }
    const decisions = [...new Set(members.map(({ decided }) => decided))];
    expect(decisions, `seed ${seed}`).toHaveLength(1);
    expect(decisions[0], `seed ${seed}`).toBeGreaterThan(0);
  }
});
