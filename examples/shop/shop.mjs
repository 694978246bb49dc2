/** A small shop: stock, orders with two indexes, and a queue of orders to ship. It uses only calls that `open` and `connect` share. */

export class OutOfStock extends Error {}

export class Shop {
  /** @param {import('nokv').Database<string, unknown>} db a database with the encodings `utf8` and `json` */
  constructor(db) {
    const ordered = { keyEncoding: 'ordered' };
    this.db = db;
    this.stock = db.collection('stock'); // item -> quantity
    this.orders = db.collection('orders', ordered); // id -> order
    this.byCustomer = db.collection('orders-by-customer', ordered); // [customer, id] -> true
    this.byStatus = db.collection('orders-by-status', ordered); // [status, id] -> true
    this.queue = db.collection('to-ship', ordered); // id -> true
  }

  restock(item, quantity) {
    return this.stock.transaction(async (stock) => {
      stock.put(item, ((await stock.get(item)) ?? 0) + quantity);
    });
  }

  /** Takes the items from the stock and records the order, or does neither. Resolves to the id of the order. */
  placeOrder(customer, item, quantity) {
    return this.db.transaction(async (txn) => {
      const available = (await txn.in(this.stock).get(item)) ?? 0;
      if (available < quantity) throw new OutOfStock(`Only ${available} of ${item} are left`);
      const id = ((await txn.get('last-order')) ?? 0) + 1;
      txn.put('last-order', id);
      txn.in(this.stock).put(item, available - quantity);
      txn.in(this.orders).put(id, { id, customer, item, quantity, status: 'placed' });
      txn.in(this.byCustomer).put([customer, id], true);
      txn.in(this.byStatus).put(['placed', id], true);
      txn.in(this.queue).put(id, true);
      return id;
    });
  }

  /** Ships the oldest order in the queue and resolves to it, or to undefined if there is none. Workers may call this concurrently. */
  shipNext() {
    return this.db.transaction(async (txn) => {
      const next = await txn.in(this.queue).scan({ limit: 1 }).next();
      if (next === undefined) return undefined;
      const order = { ...(await txn.in(this.orders).get(next.key)), status: 'shipped' };
      txn.in(this.queue).del(order.id);
      txn.in(this.orders).put(order.id, order);
      txn.in(this.byStatus).del(['placed', order.id]);
      txn.in(this.byStatus).put(['shipped', order.id], true);
      return order;
    });
  }

  /** Reads the index and the orders in one read-only transaction, so that they match. */
  ordersOf(customer) {
    return this.db.view(async (txn) => {
      const ids = [];
      for await (const { key } of txn.in(this.byCustomer).scan({ prefix: [customer] })) {
        ids.push(key[1]);
      }
      return txn.in(this.orders).getMany(ids);
    });
  }

  /** Returns the figures of one instant, while other clients keep ordering. */
  async report(item) {
    const snapshot = await this.db.snapshot();
    try {
      return {
        placed: await this.byStatus.count({ prefix: ['placed'], snapshot }),
        shipped: await this.byStatus.count({ prefix: ['shipped'], snapshot }),
        inStock: await this.stock.get(item, { snapshot }),
      };
    } finally {
      snapshot.close();
    }
  }
}
