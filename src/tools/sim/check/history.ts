/** Records the calls of a run's clients and their results, by key, for the linearizability check. */

import { Violation } from '../violation.js';
import { checkLinearizable, type Operation } from './linearizable.js';
import { REGISTER, type RegisterCall, withoutIdle } from './register.js';

interface Recorded extends Operation<RegisterCall> {
  readonly client: string;
  end: number | undefined;
  call: RegisterCall;
}

/** A call in progress. If none of its methods is ever called, its outcome is unknown. */
export interface OpenCall {
  /** Records that the call succeeded. `call` includes the result. */
  done(call: RegisterCall): void;
  /** Records that the call failed without any effect. */
  dropped(): void;
}

/** The number of neighbouring calls that a violation report shows. */
const SHOWN = 12;

export class History {
  readonly #byKey = new Map<string, Set<Recorded>>();
  #positions = 0;

  begin(client: string, key: string, call: RegisterCall): OpenCall {
    const recorded: Recorded = { begin: ++this.#positions, end: undefined, call, client };
    const calls = this.#byKey.getOrInsertComputed(key, () => new Set());
    calls.add(recorded);
    return {
      done: (answered) => {
        recorded.end = ++this.#positions;
        recorded.call = answered;
      },
      dropped: () => void calls.delete(recorded),
    };
  }

  /** Returns how many keys could not be decided. @throws Violation */
  check(): number {
    let undecided = 0;
    for (const [key, calls] of this.#byKey) {
      const operations = withoutIdle([...calls]);
      const verdict = checkLinearizable(operations, REGISTER);
      if (verdict.kind === 'undecided') undecided++;
      if (verdict.kind !== 'not linearizable') continue;
      const stuck = verdict.stuck as Recorded;
      const lines = shown([...calls], stuck);
      const text = `key ${key}: no order of the calls explains ${describe(stuck)}`;
      throw new Violation('linearizable', `${text}\n${lines.join('\n')}`);
    }
    return undecided;
  }
}

/** Formats the calls around `stuck`, ordered by end time. */
function shown(operations: readonly Recorded[], stuck: Recorded): string[] {
  const sorted = [...operations].sort((a, b) => (a.end ?? a.begin) - (b.end ?? b.begin));
  const at = sorted.indexOf(stuck);
  return sorted
    .slice(Math.max(0, at - SHOWN), at + SHOWN / 2)
    .map((one) => `  ${one === stuck ? '->' : '  '} ${describe(one)}`);
}

function describe({ begin, end, call, client }: Recorded): string {
  const text = (value: string | undefined): string => value ?? 'nothing';
  const what =
    call.kind === 'get'
      ? `get = ${text(call.found)}`
      : call.kind === 'set'
        ? `set ${text(call.value)}`
        : `swap ${text(call.expected)} for ${text(call.value)}: ${call.isDone === true ? 'done' : 'refused'}`;
  return `${begin}-${end ?? '?'} ${client} ${end === undefined ? `${what.split(':')[0]}: unknown` : what}`;
}
