/** Which programs `nokv clients` shows, and in which order. */

import { expect, it } from 'vitest';
import { isIdleNode, programsOf } from '../../../src/cli/reports/client-report.js';
import type { ListedConnection } from '../../../src/library/client/admin/clients.js';

const IDLE = { ms: 5000, requests: 0, receivedBytes: 20, sentBytes: 20 };

function connection(program: string, runsIn: string, own: Partial<ListedConnection> = {}): ListedConnection {
  const names = { program, runsIn, id: program, node: 'store 1', address: 'host:1', user: '' };
  const held = { snapshotAgeMs: 0, committing: [], watches: 0, locks: [] };
  return { ...names, ...held, ageMs: 60_000, silentMs: 0, traffic: IDLE, ...own };
}

it('shows applications before nodes, and only the nodes that work, hold something or are silent', () => {
  const connections = [
    connection('1', 'pd 1'),
    connection('2', 'store 1', { traffic: { ...IDLE, requests: 1 } }),
    connection('3', 'store 2', { snapshotAgeMs: 1000 }),
    connection('4', 'store 3', { watches: 1 }),
    connection('5', 'store 4', { committing: [7] }),
    connection('6', 'store 5', { silentMs: 30_000 }),
    connection('7', ''),
  ];
  const programs = programsOf({ connections, otherLocks: [], isOwnOnly: false, gaps: [] });
  expect(programs.filter((one) => !isIdleNode(one)).map(({ name }) => name[0])).toEqual(['6', '7', '2', '3', '4', '5']);
});
