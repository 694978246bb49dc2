/**
 * A small shop: customers, stock and orders, with three indexes. It uses only calls that `open` and `connect` share.
 */

export class OutOfStock extends Error {}

/** @param {import('nokv').Database<string, unknown>} db a database with the encodings `utf8` and `json` */
export async function openShop(db) {
  const stock = db.collection('stock'); // item -> quantity
  const customers = await db.define('customers', { keyEncoding: 'utf8', valueEncoding: 'json' });
  const orders = await db.define('orders', { keyEncoding: 'ordered', valueEncoding: 'json' });
  const byEmail = await customers.index('email', { fields: ['email'], unique: true });
  // Rows with equal fields sort by their key, so both indexes list the oldest order first.
  const byCustomer = await orders.index('customer', { fields: ['customer'] });
  const byStatus = await orders.index('status', { fields: ['status'] });

  return {
    restock: (item, quantity) => stock.add(item, quantity),

    /** Fails with NOKV_DUPLICATE if another customer has this address. */
    signUp: (email) => customers.put(crypto.randomUUID(), { email }),

    /** Resolves to the id of the customer with this address, or to undefined. */
    findCustomer: async (email) => (await byEmail.get([email]))?.key,

    /** Takes the items from the stock and records the order, or does neither. Resolves to the id of the order. */
    placeOrder: (customer, item, quantity) =>
      orders.transaction(async (txn) => {
        const available = (await txn.in(stock).get(item)) ?? 0;
        if (available < quantity) throw new OutOfStock(`Only ${available} of ${item} are left`);
        const id = ((await txn.in(db).get('last-order')) ?? 0) + 1;
        txn.in(db).put('last-order', id);
        txn.in(stock).put(item, available - quantity);
        txn.put(id, { customer, item, quantity, status: 'placed' });
        return id;
      }),

    /**
     * Ships the oldest waiting order and resolves to its id, or to undefined if there is none. Workers may call this
     * concurrently.
     */
    shipNext: () =>
      orders.transaction(async (txn) => {
        const next = await txn.in(byStatus).get(['placed']);
        if (next === undefined) return undefined;
        txn.put(next.key, { ...next.value, status: 'shipped' });
        txn.in(db).add('shipped', 1);
        return next.key;
      }),

    /** Returns a page of a customer's orders, newest first, and the cursor of the next page. */
    ordersOf: (customer, cursor) => byCustomer.page({ prefix: [customer], reverse: true, limit: 4, cursor }),

    /** Returns the totals of one instant, while other clients keep ordering. */
    report: (item) =>
      db.view(async (txn) => {
        const [all = 0, shipped = 0] = await txn.getMany(['last-order', 'shipped']);
        return { shipped, waiting: all - shipped, inStock: await txn.in(stock).get(item) };
      }),
  };
}
