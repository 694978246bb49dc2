import { expect, it } from 'vitest';
import type { Log } from '../../../src/base/env.js';
import { LinkLog } from '../../../src/cluster/rpc/net/link-log.js';
import { SimClock } from '../../../src/tools/sim/env/sim-clock.js';

function linkLog(): { link: LinkLog; clock: SimClock; lines: string[] } {
  const [clock, lines] = [new SimClock(), [] as string[]];
  const log: Log = {
    write: (_, event, fields) => void lines.push(String(fields?.['reason']) || event),
  };
  return { link: new LinkLog({ log, clock }, 'a store', { store: 2 }), clock, lines };
}

it('logs a lasting failure once, and alternating ones once a minute', () => {
  const { link, clock, lines } = linkLog();
  for (let second = 0; second < 200; second++, clock.advance(1000)) link.failed('refused');
  expect(lines.splice(0)).toEqual(['refused']);
  for (let second = 0; second < 100; second++, clock.advance(1000)) link.failed(second % 2 === 0 ? 'DNS' : 'TLS');
  expect(lines).toEqual(['DNS', 'TLS', 'DNS', 'TLS']);
});

it('limits the lines of a connection that keeps breaking, and never leaves it logged as down', () => {
  const { link, lines } = linkLog();
  for (let i = 0; i < 100; i++) {
    link.connected();
    link.failed('reset');
  }
  link.connected();
  expect(lines).toEqual(Array.from({ length: 10 }, () => ['reset', 'connected to a store']).flat());
});
