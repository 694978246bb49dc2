import { expect, it } from 'vitest';
import { ANY_READER, markerId, markerKey, NONCE_KEY } from '../../../src/cluster/raftstore/log-backup/log-marker.js';

it('gives no follower the row of the nonces as its marker', () => {
  expect(markerKey(markerId('0000123456789abc', ANY_READER))).not.toEqual(NONCE_KEY);
  expect(markerId('1000023456789abc', 'backup')).toBe('1000023456789abc/backup');
});
