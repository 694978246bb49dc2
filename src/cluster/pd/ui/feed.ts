/** Keeps some sections of the page current, and marks them as out of date while their requests fail or hang. */

import { byId } from './element.js';

/** A frozen process accepts connections and never answers, so a request that takes this long marks its sections. */
const LATE_MS = 5_000;

export interface Feed {
  /** The id of an element in each section that `refresh` fills. */
  readonly ids: readonly string[];
  readonly intervalMs: number;
  readonly refresh: () => Promise<void>;
  /** Called with the reason when the sections become out of date, and with undefined after each refresh. */
  readonly onState?: (problem: string | undefined) => void;
}

/**
 * Refreshes a feed while the page is visible. A late request is not cancelled, because a busy PD would then never get
 * to answer. The next one waits for it, because a browser has only six connections to a server.
 */
export function follow({ ids, intervalMs, refresh, onState }: Feed): void {
  const mark = (problem: string | undefined): void => {
    for (const id of ids) {
      byId(id, HTMLElement)
        .closest('section')
        ?.classList.toggle('stale', problem !== undefined);
    }
    onState?.(problem);
  };
  const run = async (): Promise<void> => {
    if (!document.hidden) {
      const late = setTimeout(() => mark('PD does not answer'), LATE_MS);
      try {
        await refresh();
        mark(undefined);
      } catch (error) {
        mark(`No answer: ${error instanceof Error ? error.message : String(error)}`);
      } finally {
        clearTimeout(late);
      }
    }
    setTimeout(() => void run(), intervalMs);
  };
  void run();
}
