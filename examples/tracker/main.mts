/** Uses each function of the tracker. With the address of a store as its argument, it runs on that cluster. */

import { open, SchemaError } from 'nokv';
import { connect } from 'nokv/client';
import { openTracker } from './tracker.mjs';

const [address] = process.argv.slice(2);
const db = await (address ? connect(address) : open('./demo/tracker'));
const tracker = await openTracker(db);
const daysAgo = (days: number) => new Date(Date.now() - days * 86_400_000);

for (const email of ['ada@example.com', 'ADA@example.com']) {
  console.log(email, (await tracker.signUp({ name: 'Ada', email })) ? 'signed up' : 'is taken');
}

const token = await tracker.logIn('Ada@Example.com');
const user = await tracker.userOf(token);
if (user === undefined) throw new Error('The session has ended');
console.log(`Logged in as ${user.name}`);

const file = (title: string, days: number, ...tags: string[]) =>
  tracker.file(user.email, { title, tags, createdAt: daysAgo(days) });
const [crash, , typo, slow] = await Promise.all([
  file('Crash', 90, 'bug'),
  file('Dark mode', 80, 'ui'),
  file('Typo', 5, 'bug', 'ui'),
  file('Slow search', 2),
]);
try {
  await file('  ', 0);
} catch (error) {
  if (!(error instanceof SchemaError)) throw error;
  console.log('The schema refused the field', error.details.field);
}

// Neither of these concurrent changes overwrites the other.
await Promise.all([tracker.addTag(slow, 'bug'), tracker.addTag(slow, 'search')]);
await tracker.close(crash, daysAgo(60));
await tracker.close(typo);
console.log('Before the purge:', await tracker.counts());
await tracker.purge(daysAgo(30));
console.log('After the purge:', await tracker.counts());

const titlesOf = (rows: readonly { value: { title: string } }[]) => rows.map(({ value }) => value.title).join(', ');

// The live list shows the new ticket without another query.
let hasFiled = false;
for await (const { rows } of tracker.followOpen()) {
  console.log(`The live list of open tickets: ${titlesOf(rows)}`);
  if (hasFiled) break;
  await file('Lost mail', 0, 'bug');
  hasFiled = true;
}

let cursor: string | undefined;
do {
  const page = await tracker.listOpen(cursor);
  // The page after a full one may be empty.
  if (page.rows.length > 0) console.log(`A page of open tickets: ${titlesOf(page.rows)}`);
  cursor = page.cursor;
} while (cursor !== undefined);

await tracker.logOut(token);
console.log('The user after the logout:', await tracker.userOf(token));
await db.close();
