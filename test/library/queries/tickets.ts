/** A defined collection with an index, on which the tests of lists run in every form. */

import { it, onTestFinished, vi } from 'vitest';
import { ScanSource } from '../../../src/library/embedded/scan-source.js';
import { ChunkSource } from '../../../src/library/queries/chunk-source.js';
import type { LiveList } from '../../../src/library/queries/types.js';
import type { Database, DefinedCollection } from '../../../src/library/types/database.js';
import type { Index } from '../../../src/library/types/defined.js';
import { ENCODINGS, type Form, startClusterForm, startEmbedded, storedKey } from '../../conformance/forms.js';

export interface Ticket {
  readonly owner?: string;
  readonly isOpen?: boolean;
  readonly tags?: string[];
  readonly due?: Date;
}

export interface Desk {
  readonly form: Form;
  readonly tickets: DefinedCollection<string, Ticket>;
  readonly byOwner: Index<string, Ticket, readonly [string | null]>;
  /** The same collection in another program. */
  readonly others: DefinedCollection<string, Ticket>;
}

const CUTS = [['\0r'], ['\0r', 't5'], ['\0z']].map(([part, key]) => storedKey(['tickets', part!], key));

export const FORMS: readonly (readonly [string, () => Promise<Form>])[] = [
  ['an embedded database', () => startEmbedded('one process', { isStored: true })],
  ['a shared handle', () => startEmbedded('a shared handle', { isStored: true })],
  ['a member of a shared database', () => startEmbedded('another member', { isStored: true })],
  ['a cluster', () => startClusterForm({ isStored: true, cuts: CUTS })],
];

export const isOpen = (ticket: Ticket): boolean => ticket.isOpen === true;
export const keysIn = ({ rows }: { readonly rows: readonly { readonly key: string }[] }): string =>
  rows.map(({ key }) => key).join(' ');
export const nextOf = async (list: LiveList<string, unknown>): Promise<string> => keysIn((await list.next()).value!);

const ticketsOf = (db: Database): Promise<Desk['tickets']> => db.define<string, Ticket>('tickets', ENCODINGS);

/** Defines a test that begins with the tickets t0 to t9 of `bo`, of which the even ones are open. */
export function testOn(start: () => Promise<Form>, title: string, body: (desk: Desk) => Promise<void>): void {
  it(title, async () => {
    const form = await start();
    const run = async (): Promise<void> => {
      const tickets = await ticketsOf(form.db);
      const byOwner = await tickets.index('owner', {
        fields: ['owner'],
      });
      const puts = Array.from({ length: 10 }, (_, i) => ({
        key: `t${i}`,
        value: { owner: 'bo', isOpen: i % 2 === 0 },
      }));
      await tickets.batch(puts.map((put) => ({ type: 'put', ...put })));
      await body({ form, tickets, byOwner, others: await ticketsOf(form.other) });
    };
    await form.settled(run());
  });
}

/** Returns a function that counts the reads of all lists that have ended since this call. */
export function countReads(): () => number {
  const spies = [vi.spyOn(ScanSource.prototype, 'close'), vi.spyOn(ChunkSource.prototype, 'close')];
  onTestFinished(() => spies.forEach((spy) => spy.mockRestore()));
  return () => spies.reduce((sum, spy) => sum + spy.mock.calls.length, 0);
}
