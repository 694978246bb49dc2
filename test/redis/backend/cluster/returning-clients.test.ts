/** How long a batch across regions waits for the clients of the previous one. */

import { expect, it } from 'vitest';
import { Caller } from '../../../../src/redis/backend/cluster/request.js';
import { returnMsOf } from '../../../../src/redis/backend/cluster/returning-clients.js';

const jobsOf = (clients: number, readsKeys: boolean) =>
  Array.from({ length: clients }, () => ({ caller: new Caller(() => undefined), readsKeys }));

it.each([
  ['a short batch of many readers', jobsOf(16, true), 1, 2],
  ['a longer batch of many readers', jobsOf(16, true), 4, 3],
  ['a very short batch', jobsOf(16, true), 0.4, 0],
  ['a short batch of two readers with many jobs', jobsOf(2, true).flatMap((job) => [job, job, job, job]), 1, 0],
  ['a short batch with a writer', [...jobsOf(16, true), ...jobsOf(1, false)], 1, 0],
  ['a long batch', jobsOf(1, false), 10, 5],
  ['a very long batch', jobsOf(16, true), 1000, 25],
])('limits the wait after %s', (_name, jobs, batchMs, waitMs) => {
  expect(returnMsOf(jobs, batchMs)).toBe(waitMs);
});
