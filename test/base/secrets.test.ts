import { describe, expect, it } from 'vitest';
import { findSecrets, hideSecrets, redact } from '../../src/base/text/secrets.js';

describe('hideSecrets', () => {
  it.each([
    ['--secret -x --secret-file f', '--secret (hidden) --secret-file f'],
    ['--source-password=a=b', '--source-password=(hidden)'],
    ['redis://user:p/a@ss@host:1/0', 'redis://user:(hidden)@host:1/0'],
    ['redis://pass@host', 'redis://(hidden)@host'],
    ['redis://host?password=p&db=1', 'redis://host?password=(hidden)&db=1'],
    ['user:bob@example.com http://host/@bob', 'user:bob@example.com http://host/@bob'],
  ])('turns "%s" into "%s"', (line, shown) => {
    expect(hideSecrets(line.split(' ')).join(' ')).toBe(shown);
  });
});

describe('redact', () => {
  it('hides whole secrets, whatever characters they have', () => {
    const secrets = findSecrets(['--secret', 'word'], {
      NOKV_SOURCE_PASSWORD: 'a.(b$',
      PASS: 'keep',
    });
    expect(redact('password "word" a.(b$ keep', secrets)).toBe('password "(hidden)" (hidden) keep');
  });

  it('hides a very short secret only beside its flag or in its URL', () => {
    const secrets = findSecrets(['--secret=1', 'redis://:2@h'], {});
    expect(redact('1 of 2: --secret=1 //:2@h', secrets)).toBe('1 of 2: --secret=(hidden) //:(hidden)@h');
  });
});
