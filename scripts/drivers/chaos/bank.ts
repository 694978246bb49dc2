/**
 * A bank. Workers transfer money between accounts in two regions, and each transfer writes a receipt. Every snapshot of the accounts must
 * show the same total, and in the end the receipts must explain every balance.
 */
import { Ledger } from './ledger.js';
import type { Client, Db, Load, Workload } from './load.js';
import { check, checkEqual, padded, type Random, range } from './run.js';

const ACCOUNT_PREFIX = 'bank/account/';
const RECEIPT_PREFIX = 'bank/receipt/';
export const ACCOUNTS = range(16).map((i) => `${ACCOUNT_PREFIX}${padded(i)}`);
export const BANK_CUT = ACCOUNTS[ACCOUNTS.length / 2]!;
const OPENING_BALANCE = 1000;
const TELLERS = 6;

export async function startBank(load: Load, db: Db): Promise<Workload> {
  const value = String(OPENING_BALANCE);
  await load.run.retry('opening the bank', () =>
    db.batch(ACCOUNTS.map((key) => ({ type: 'put', key, value }))),
  );
  const ledger = new Ledger('bank');
  for (const i of range(TELLERS))
    load.spawn((random) => transfer(load, load.client(i), ledger, random));
  for (const client of load.clients) {
    load.spawn(async (random) => {
      await load.attempt('bank audits', client, () => audit(client.db, random));
    });
  }
  return { verify: (reader) => load.run.retry('the final audit', () => verify(reader, ledger)) };
}

async function transfer(load: Load, client: Client, ledger: Ledger, random: Random): Promise<void> {
  const [from, to] = random.shuffled(ACCOUNTS) as [string, string];
  const amount = random.between(1, 50);
  const id = ledger.begin();
  const isolation = random.pick(['snapshot', 'serializable'] as const);
  const outcome = await load.attempt('bank transfers', client, () =>
    client.db.transaction(
      async (txn) => {
        txn.put(from, String(Number(await txn.get(from)) - amount));
        txn.put(to, String(Number(await txn.get(to)) + amount));
        txn.put(`${RECEIPT_PREFIX}${padded(id, 8)}`, JSON.stringify({ id, from, to, amount }));
      },
      { isolation },
    ),
  );
  ledger.end(id, outcome);
}

async function audit(db: Db, random: Random): Promise<void> {
  const reads: Record<string, () => Promise<(string | undefined)[]>> = {
    getMany: () => db.getMany(ACCOUNTS),
    scan: async () =>
      (await db.scan({ prefix: ACCOUNT_PREFIX }).take(100)).map(({ value }) => value),
    view: () =>
      db.view(async (txn) => [
        ...(await txn.getMany(ACCOUNTS.slice(0, 5))),
        ...(await txn.getMany(ACCOUNTS.slice(5))),
      ]),
  };
  const [name, read] = random.pick(Object.entries(reads));
  const balances = await read();
  const total = balances.reduce((sum, balance) => sum + Number(balance), 0);
  check(
    total === ACCOUNTS.length * OPENING_BALANCE,
    () => `bank: ${name} shows a total of ${total}: ${balances.join(' ')}`,
  );
}

async function verify(db: Db, ledger: Ledger): Promise<void> {
  const required = ledger.committed;
  const expected = new Map(ACCOUNTS.map((key) => [key, OPENING_BALANCE]));
  const ids: number[] = [];
  const balances: [string, number][] = [];
  for await (const { key, value } of db.scan({ prefix: 'bank/' })) {
    if (key.startsWith(ACCOUNT_PREFIX)) {
      balances.push([key, Number(value)]);
      continue;
    }
    const { id, from, to, amount } = JSON.parse(value) as {
      id: number;
      from: string;
      to: string;
      amount: number;
    };
    ids.push(id);
    expected.set(from, expected.get(from)! - amount).set(to, expected.get(to)! + amount);
  }
  ledger.verify(ids, required, 'the final scan');
  checkEqual(balances, [...expected], 'bank: the balances according to the receipts');
}
