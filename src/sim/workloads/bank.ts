/** The bank workload: clients transfer money between accounts, and every snapshot of all accounts must show the same total. */
import type { Prng } from '../../base/prng.js';
import type { Counts } from '../counts.js';
import { isExpected } from '../expected-errors.js';
import { ACCOUNTS } from './keys.js';
import { type Look, LOOKS, type SimBank } from '../program.js';
import { Violation } from '../violation.js';

/** The initial balance of each account. */
export const AMOUNT = 100;

export interface BankHost {
  readonly counts: Counts;
  readonly random: Prng;
  readonly sleep: (ms: number) => Promise<void>;
  readonly isOver: () => boolean;
  /** The accounts lie in several regions. */
  readonly isSplit: boolean;
  /** The account keys. Default: ACCOUNTS. */
  readonly accounts?: readonly string[];
  /** Called when a commit begins. */
  readonly onCommit: () => void;
}

/** Transfers money and checks the total until the workload is over. @throws Violation */
export async function useBank(bank: SimBank, host: BankHost): Promise<void> {
  const { random, counts, sleep, isOver, isSplit, onCommit, accounts = ACCOUNTS } = host;
  while (!isOver()) {
    const from = random.below(accounts.length);
    const to = (from + 1 + random.below(accounts.length - 1)) % accounts.length;
    const isLook = random.chance(1, 3);
    const look = isLook && isSplit ? LOOKS[random.below(LOOKS.length)] : undefined;
    const done = isLook
      ? await tried(() => checkSum(bank, accounts, look))
      : await tried(() =>
          bank.transfer(accounts[from] ?? '', accounts[to] ?? '', random.below(50), onCommit),
        );
    if (done && !isLook) counts.transfers++;
    await sleep(random.below(40));
  }
}

/** Funds the accounts, retrying until that succeeds. Returns false if the workload ends first. @throws Violation */
export async function openBank(
  bank: SimBank,
  { sleep, isOver, accounts = ACCOUNTS }: Pick<BankHost, 'sleep' | 'isOver' | 'accounts'>,
): Promise<boolean> {
  while (!(await tried(() => bank.open(accounts, AMOUNT)))) {
    if (isOver()) return false;
    await sleep(200);
  }
  return true;
}

/** Checks the total. Returns false if the read failed. @throws Violation */
export const checkBank = (bank: SimBank, accounts = ACCOUNTS): Promise<boolean> =>
  tried(() => checkSum(bank, accounts));

async function checkSum(bank: SimBank, accounts: readonly string[], look?: Look): Promise<void> {
  const amounts = await bank.amounts(accounts, look);
  const sum = amounts.reduce((total, amount) => total + amount, 0);
  const isBefore = look === 'of the past' && sum === 0;
  if (sum === accounts.length * AMOUNT || isBefore) return;
  const how = look === undefined ? '' : `, ${look}`;
  throw new Violation('transactions', `accounts have ${amounts.join(' + ')} = ${sum}${how}`);
}

/** Returns false if `work` was rejected or its outcome is unknown. Both are allowed. */
async function tried(work: () => Promise<unknown>): Promise<boolean> {
  try {
    await work();
    return true;
  } catch (error) {
    if (isExpected(error)) return false;
    throw error;
  }
}
