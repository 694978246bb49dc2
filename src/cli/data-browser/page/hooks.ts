/** The hooks that several components share. */

import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { Calls, Problem } from '../shared/messages.js';
import { call, problemIn } from './api.js';

/** The result of a call. While it is loading, both `value` and `problem` may be absent. */
export interface Loaded<T> {
  readonly value?: T | undefined;
  readonly problem?: Problem | undefined;
  readonly isLoading: boolean;
}

/**
 * Makes a call, and again whenever the request or `version` changes. A new `version` keeps the earlier value until its
 * own has arrived, and waits for a call that is still running, so that frequent versions cannot starve a slow call. A
 * null request makes no call.
 */
export function useCall<N extends keyof Calls>(
  name: N,
  request: Parameters<Calls[N]>[0] | null,
  version: unknown = 0,
): Loaded<ReturnType<Calls[N]>> {
  type Result = Omit<Loaded<ReturnType<Calls[N]>>, 'isLoading'> & {
    id?: string;
    version?: unknown;
  };
  const id = JSON.stringify(request);
  const [result, setResult] = useState<Result>({});
  const [round, setRound] = useState(0);
  const isCurrent = result.id === id;
  useLayoutEffect(() => {
    if (request === null) return undefined;
    const cancel = new AbortController();
    const done = (next: (last: Result) => Result): void => {
      if (!cancel.signal.aborted) setResult((last) => ({ ...next(last), id, version }));
    };
    call(name, request, cancel.signal).then(
      (value) => done(() => ({ value })),
      (error: unknown) =>
        done((last) => ({
          value: last.id === id ? last.value : undefined,
          problem: problemIn(error),
        })),
    );
    return () => cancel.abort();
  }, [id, round]);
  const isStale = isCurrent && result.version !== version;
  useEffect(() => {
    if (isStale) setRound((last) => last + 1);
  }, [isStale, result]);
  if (!isCurrent) return { isLoading: request !== null };
  return { value: result.value, problem: result.problem, isLoading: isStale };
}

/** Returns a number, and a function that increments it. */
export function useCounter(): [number, () => void] {
  const [count, setCount] = useState(0);
  return [count, () => setCount((last) => last + 1)];
}

/** Calls `tick` at an interval while the page is visible. An undefined interval stops it. */
export function useInterval(intervalMs: number | undefined, tick: () => void): void {
  const latest = useRef(tick);
  latest.current = tick;
  useEffect(() => {
    if (intervalMs === undefined) return undefined;
    const timer = setInterval(() => document.hidden || latest.current(), intervalMs);
    return () => clearInterval(timer);
  }, [intervalMs]);
}

/** Runs the action of a key that is pressed without a modifier, and outside a text field. */
export function useShortcuts(actions: Readonly<Record<string, (() => void) | undefined>>): void {
  const latest = useRef(actions);
  latest.current = actions;
  useLayoutEffect(() => {
    const onKey = (event: KeyboardEvent): void => {
      const isTyping = (event.target as Element).closest(
        'input:not([type=checkbox], [type=range]), select, .cm-editor',
      );
      // On many keyboards, brackets need AltGr, which Windows reports as Ctrl and Alt.
      const hasModifier = event.metaKey || (event.ctrlKey && !event.altKey);
      const action = latest.current[event.key];
      if (action === undefined || isTyping || hasModifier || event.defaultPrevented) return;
      event.preventDefault();
      action();
    };
    addEventListener('keydown', onKey);
    return () => removeEventListener('keydown', onKey);
  }, []);
}
