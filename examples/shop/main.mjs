/**
 * One day in the shop. With the address of a store as its argument, it runs on that cluster. README.md shows how to
 * move it there.
 */

import { hasCode, open } from 'nokv';
import { connect } from 'nokv/client';
import { openShop, OutOfStock } from './shop.mjs';

const [address] = process.argv.slice(2);
const encodings = { keyEncoding: 'utf8', valueEncoding: 'json' };
const db = await (address ? connect(address, encodings) : open('./demo/shop', encodings));
const shop = await openShop(db);

/** Waits for calls that run at once, and returns how many were refused. Any other error is thrown. */
async function countRefused(calls, isRefusal) {
  const failures = (await Promise.allSettled(calls)).filter(({ status }) => status === 'rejected');
  for (const { reason } of failures) if (!isRefusal(reason)) throw reason;
  return failures.length;
}

// Ada submits the form twice, and the unique index accepts only one of her requests.
const emails = ['ada', 'bob', 'cy', 'di', 'ed', 'ada'].map((name) => `${name}@example.com`);
const taken = await countRefused(emails.map(shop.signUp), (e) => hasCode(e, 'NOKV_DUPLICATE'));
console.log(`${emails.length - taken} customers signed up, ${taken} refused as duplicates`);
const [ada, ...others] = await Promise.all(emails.map(shop.findCustomer));

// Ada orders five times. Then 45 orders arrive at once, and compete for the stock and the next order id.
await shop.restock('teapot', 45);
for (let i = 0; i < 5; i++) await shop.placeOrder(ada, 'teapot', 1);
const rush = Array.from({ length: 45 }, (_, i) => shop.placeOrder(others[i % 4], 'teapot', 1));
const refused = await countRefused(rush, (error) => error instanceof OutOfStock);
console.log(`${50 - refused} orders accepted, ${refused} out of stock`);

// Four workers ship ten orders each.
async function work() {
  for (let i = 0; i < 10; i++) await shop.shipNext();
}
await Promise.all([work(), work(), work(), work()]);
const { shipped, waiting, inStock } = await shop.report('teapot');
console.log(`${shipped} shipped, ${waiting} waiting, ${inStock} in stock`);

let cursor;
do {
  const page = await shop.ordersOf(ada, cursor);
  console.log(`A page of Ada's orders: ${page.rows.map(({ key }) => key).join(', ')}`);
  cursor = page.cursor;
} while (cursor !== undefined);

await db.close();
