import { describe, expect, it } from 'vitest';
import { inGroup, toggle } from '../../../src/cli/flags/flag-builders.js';

describe('flag builders', () => {
  const flags = { yes: toggle({ env: 'NOKV_YES' }) };

  it('a toggle is false by default', () => {
    expect(flags.yes).toMatchObject({ type: 'boolean', env: 'NOKV_YES', default: false });
  });

  it('grouping changes copies, because commands share flags', () => {
    expect(inGroup('RUN', flags).yes).toEqual({ ...flags.yes, helpGroup: 'RUN' });
    expect(flags.yes.helpGroup).toBeUndefined();
  });
});
