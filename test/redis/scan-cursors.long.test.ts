import { describe, expect, it } from 'vitest';
import { ScanCursors } from '../../src/redis/scan-cursors.js';

/** Another scan of `steps` steps over keys of its own. */
function scan(cursors: ScanCursors, name: string, steps: number): number {
  let at = 0;
  for (let i = 0; i < steps; i++) {
    cursors.find(at);
    at = Number(cursors.keep(Buffer.from(`${name}:${i}`), at));
  }
  return at;
}

describe('ScanCursors', () => {
  it('finds the key of a cursor, and gives a key one number', () => {
    const cursors = new ScanCursors(0.5);
    const first = cursors.keep(Buffer.from('first'), 0);
    expect(first).toMatch(/^\d{1,16}$/);
    expect(String(cursors.find(Number(first)))).toBe('first');
    expect(cursors.find(1)).toBeUndefined();
    expect(cursors.keep(Buffer.from('second'), Number(first))).not.toBe(first);
    expect(cursors.keep(Buffer.from('first'), 0)).toBe(first);
  });

  it('keeps the place of a scan while others take very many steps, or begin and give up', () => {
    const cursors = new ScanCursors(0);
    const going = scan(cursors, 'slow', 2);
    scan(cursors, 'fast', 100_000);
    expect(String(cursors.find(going))).toBe('slow:1');
    for (let i = 0; i < 100_000; i++) scan(cursors, `given up ${i}`, 1);
    expect(String(cursors.find(going))).toBe('slow:1');
  });

  it('forgets the oldest of very many scans that are going', () => {
    const cursors = new ScanCursors(0);
    const going = Array.from({ length: 70_000 }, (_, i) => scan(cursors, String(i), 2));
    const isKnown = going.map((cursor) => cursors.find(cursor) !== undefined);
    expect(isKnown.filter(Boolean)).toHaveLength(64 * 1024);
    expect(isKnown.indexOf(true)).toBe(70_000 - 64 * 1024);
  });

  it('forgets early when keys are long', () => {
    const cursors = new ScanCursors(0);
    const kept = Array.from({ length: 300 }, (_, i) => {
      const key = Buffer.alloc(65_535);
      key.writeUInt32BE(i);
      return cursors.keep(key, 0);
    });
    expect(kept.filter((cursor) => cursors.find(Number(cursor)) !== undefined)).toHaveLength(256);
  });
});
