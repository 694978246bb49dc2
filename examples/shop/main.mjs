/** One day in the shop. README.md shows how to move it to a cluster. */
import { open } from 'nokv';
import { connect } from 'nokv/client';
import { OutOfStock, Shop } from './shop.mjs';

const encodings = { keyEncoding: 'utf8', valueEncoding: 'json' };
const db = await open('./demo/shop', encodings);
const shop = new Shop(db);

await shop.restock('teapot', 45);

// Fifty orders arrive at once, and compete for the stock and the next order id.
const orders = await Promise.allSettled(
  Array.from({ length: 50 }, (_, i) => shop.placeOrder(`customer-${i % 5}`, 'teapot', 1)),
);
const failures = orders.filter(({ status }) => status === 'rejected').map(({ reason }) => reason);
for (const error of failures) if (!(error instanceof OutOfStock)) throw error;
console.log(`${orders.length - failures.length} orders accepted, ${failures.length} out of stock`);

// Four workers ship ten orders each.
async function work() {
  for (let i = 0; i < 10; i++) await shop.shipNext();
}
await Promise.all([work(), work(), work(), work()]);

const { placed, shipped, inStock } = await shop.report('teapot');
console.log(`${shipped} shipped, ${placed} waiting, ${inStock} in stock`);
const lists = await Promise.all([0, 1, 2, 3, 4].map((i) => shop.ordersOf(`customer-${i}`)));
console.log(`${lists.flat().length} orders of ${lists.length} customers`);

await db.close();
