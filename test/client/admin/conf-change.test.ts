import { describe, expect, it } from 'vitest';
import { nextStep } from '../../../src/client/admin/conf-change.js';

describe('a change of members', () => {
  it('goes on with a store that somebody added before and that gets its copy', () => {
    expect(nextStep(true, 'learner', 'no')).toBe('wait');
    expect(nextStep(true, 'voter', 'yes')).toBe('done');
  });

  it('is done when it shows, also when the answer to the order was lost', () => {
    expect(nextStep(true, 'voter', 'maybe')).toBe('done');
    expect(nextStep(false, undefined, 'maybe')).toBe('done');
  });

  it('lets the leader say why an order makes no sense', () => {
    expect(nextStep(true, 'voter', 'no')).toBe('send');
    expect(nextStep(false, undefined, 'no')).toBe('send');
  });

  it('is asked for again while nothing shows', () => {
    expect(nextStep(true, undefined, 'yes')).toBe('send');
    expect(nextStep(false, 'voter', 'yes')).toBe('send');
    expect(nextStep(false, 'learner', 'yes')).toBe('send');
  });
});
