/**
 * The bank of `crash.mjs --workload bank`. Each transfer between accounts writes a receipt in its transaction. A
 * transfer is a pure function of (seed, generation, client, number), so a receipt can be checked against its key.
 *
 * The first accounts must not be overdrawn individually. The others form pairs whose sum must not be overdrawn. Only
 * serializable transactions guarantee that, because write skew would violate it.
 */

import { randomFrom } from './program.mjs';

export const CLIENTS = 8;
export const START = 1000;
/** The number of single accounts, which precede the paired ones. There are few accounts, so that transfers conflict. */
const SINGLES = 12;
export const ACCOUNTS = SINGLES + 8;
export const TOTAL = ACCOUNTS * START;

const number = (index) => String(index).padStart(2, '0');
export const accountKey = (index) => `account:${number(index)}`;
/** The key of the balance to which the receipts are applied. */
export const openingKey = (index) => `opening:${number(index)}`;
export const RECEIPTS = 'receipt:';
/** The end of the receipts' range. */
export const RECEIPTS_END = 'receipt;';
export const receiptKey = (generation, client, i) => `${RECEIPTS}${generation}.${client}.${i}`;

export const balanceOf = (value) => Number(Buffer.from(value).toString());

/** Returns the other account of the pair, or undefined for a single account. */
const partnerOf = (account) => (account < SINGLES ? undefined : SINGLES + ((account - SINGLES) ^ 1));

export function transferOf(seed, generation, client, i) {
  const random = randomFrom(seed, generation, client, i);
  const from = random.below(ACCOUNTS);
  const to = (from + 1 + random.below(ACCOUNTS - 1)) % ACCOUNTS;
  const partner = partnerOf(from);
  const isPaddedMuch = random.below(4) === 0;
  return {
    from,
    to,
    partner,
    amount: 1 + random.below(random.below(4) === 0 ? 1500 : 100),
    isolation: partner !== undefined || random.below(2) === 0 ? 'serializable' : 'snapshot',
    durability: random.below(8) === 0 ? 'disk' : undefined,
    /**
     * If true, the client begins, reads, waits a turn, writes and commits manually. Otherwise it uses db.transaction.
     */
    isByHand: random.below(2) === 0,
    padding: random.below(isPaddedMuch ? 5000 : 200),
  };
}

export function receiptOf({ from, to, amount, padding }) {
  return `${from} ${to} ${amount}|${'.'.repeat(padding)}`;
}

/** Returns { from, to, amount } of a stored receipt, or undefined if the receipt does not match its key. */
export function readReceipt(key, value, seed) {
  const [generation, client, i] = key.slice(RECEIPTS.length).split('.').map(Number);
  const transfer = transferOf(seed, generation, client, i);
  return value === receiptOf(transfer) ? transfer : undefined;
}

/** Returns what is wrong with these balances, or undefined if they are valid. */
export function judgeBalances(balances) {
  const sum = balances.reduce((total, one) => total + one, 0);
  if (sum !== TOTAL) return `the accounts hold ${sum}, not ${TOTAL}: ${balances.join(' ')}`;
  for (let account = 0; account < ACCOUNTS; account++) {
    const partner = partnerOf(account);
    const held = balances[account] + (partner === undefined ? 0 : balances[partner]);
    if (held < 0) return `account ${account} is overdrawn: ${balances.join(' ')}`;
  }
  return undefined;
}
