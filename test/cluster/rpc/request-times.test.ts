import { expect, it } from 'vitest';
import { RequestTimes } from '../../../src/cluster/rpc/net/request-times.js';
import { answerOf } from './rpc-world.js';

it('reports the steps of a transaction under their released labels', () => {
  const times = new RequestTimes();
  for (const kind of ['write', 'prewrite', 'resolve'] as const) times.record(kind, 1, answerOf(-1));
  expect(Object.keys(times.latency())).toEqual(['write', 'lock', 'settle']);
});
