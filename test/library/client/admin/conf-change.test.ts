import { describe, expect, it } from 'vitest';
import { nextStep } from '../../../../src/library/client/admin/conf-change.js';

describe('a configuration change', () => {
  it('continues with a store that was added earlier and is receiving its snapshot', () => {
    expect(nextStep(true, 'learner', 'no')).toBe('wait');
    expect(nextStep(true, 'voter', 'yes')).toBe('done');
  });

  it('is complete once it is visible, even if the response was lost', () => {
    expect(nextStep(true, 'voter', 'maybe')).toBe('done');
    expect(nextStep(false, undefined, 'maybe')).toBe('done');
  });

  it('lets the leader explain why a command is invalid', () => {
    expect(nextStep(true, 'voter', 'no')).toBe('send');
    expect(nextStep(false, undefined, 'no')).toBe('send');
  });

  it('is sent again while it is not visible', () => {
    expect(nextStep(true, undefined, 'yes')).toBe('send');
    expect(nextStep(false, 'voter', 'yes')).toBe('send');
    expect(nextStep(false, 'learner', 'yes')).toBe('send');
  });
});
