import { describe, expect, it } from 'vitest';
import { nextMove } from '../../../src/client/admin/conf-change.js';

describe('a change of members', () => {
  it('goes on with a store that somebody added before and that gets its copy', () => {
    expect(nextMove(true, 'learner', 'no')).toBe('wait');
    expect(nextMove(true, 'voter', 'yes')).toBe('done');
  });

  it('is done when it shows, also when the answer to the order was lost', () => {
    expect(nextMove(true, 'voter', 'maybe')).toBe('done');
    expect(nextMove(false, undefined, 'maybe')).toBe('done');
  });

  it('lets the leader say why an order makes no sense', () => {
    expect(nextMove(true, 'voter', 'no')).toBe('ask');
    expect(nextMove(false, undefined, 'no')).toBe('ask');
  });

  it('is asked for again while nothing shows', () => {
    expect(nextMove(true, undefined, 'yes')).toBe('ask');
    expect(nextMove(false, 'voter', 'yes')).toBe('ask');
    expect(nextMove(false, 'learner', 'yes')).toBe('ask');
  });
});
