/** The state of the page that the URL holds. It lies in the fragment, so keys and filters reach no log of a proxy. */

import { useEffect, useRef, useState } from 'preact/hooks';
import { ENCODINGS } from '../shared/encodings.js';
import type { Anchor, EncodingName, Place, Query } from '../shared/messages.js';

export const FIRST: Anchor = { kind: 'first', at: '' };
/** The value of `View.row` while a row is being added. No id has this character. */
export const NEW_ROW = '+';
const ANCHORS = ['last', 'after', 'before', 'key'] as const;

export interface View {
  /** `start` stands for the first place of the catalog. */
  readonly page: 'start' | 'overview' | 'tree' | 'rows';
  readonly query: Query;
  readonly anchor: Anchor;
  /** The id of the row in the panel, or the number of the table in the panel of the tree. */
  readonly row: string | undefined;
  readonly isFollowing: boolean;
}

export type Navigate = (view: View, options?: { readonly replace?: boolean }) => void;

export function viewOf(place: Place, index?: string): View {
  const query = { place, index, values: [], isDescending: false, where: [], text: '' };
  return { page: 'rows', query, anchor: FIRST, row: undefined, isFollowing: false };
}

export const OVERVIEW: View = { ...viewOf({ path: [] }), page: 'overview' };
export const TREE: View = { ...OVERVIEW, page: 'tree' };

/** The parts of a query that belong to one order of the rows, without their values. */
export const NO_BOUNDS = {
  values: [],
  from: undefined,
  below: undefined,
  prefix: undefined,
} as const;

/** Returns the view with a changed query, at its first page. */
export function withQuery(view: View, change: Partial<Query>): View {
  return { ...view, query: { ...view.query, ...change }, anchor: FIRST };
}

export function placeName({ path, redis }: Place): string {
  if (redis !== undefined) return `Redis database ${redis}`;
  return path.length === 0 ? 'Rows outside collections' : path.join(' › ');
}

/** Identifies a place, whatever its encodings. */
export const placeId = ({ path, redis }: Place): string => JSON.stringify(redis ?? path);

export function hashOf({ page, query, anchor, row, isFollowing }: View): string {
  if (page === 'tree') return row === undefined ? '#tree' : `#tree&table=${encodeURIComponent(row)}`;
  if (page !== 'rows') return page === 'overview' ? '#overview' : '#';
  const { place } = query;
  const flag = (isSet: boolean): string | undefined => (isSet ? '' : undefined);
  const fields: Record<string, string | readonly string[] | undefined> = {
    collection: place.path,
    redis: place.redis?.toString(),
    outside: flag(place.path.length === 0 && place.redis === undefined),
    keys: place.keyEncoding,
    values: place.valueEncoding,
    index: query.index,
    is: query.values,
    from: query.from || undefined,
    below: query.below || undefined,
    prefix: query.prefix || undefined,
    descending: flag(query.isDescending),
    where: query.where,
    text: query.text || undefined,
    ...(anchor.kind === 'first' ? {} : { [anchor.kind]: anchor.at }),
    follow: flag(isFollowing),
    row,
  };
  const pairs = Object.entries(fields).flatMap(([name, given = []]) =>
    [given].flat().map((value) => new URLSearchParams({ [name]: value }).toString()),
  );
  return `#${pairs.map((pair) => pair.replace(/=$/, '')).join('&')}`;
}

function parseHash(hash: string): View {
  const params = new URLSearchParams(hash.slice(1));
  const one = (name: string): string | undefined => params.get(name) ?? undefined;
  const encoding = (name: string, choices: readonly EncodingName[]): EncodingName | undefined =>
    choices.find((known) => known === one(name));
  const place = {
    path: params.getAll('collection'),
    redis: params.has('redis') ? Number(one('redis')) : undefined,
    keyEncoding: encoding('keys', ENCODINGS.keyEncoding),
    valueEncoding: encoding('values', ENCODINGS.valueEncoding),
  };
  const hasPlace = ['collection', 'redis', 'outside'].some((name) => params.has(name));
  const kind = ANCHORS.find((name) => params.has(name));
  const page = (['overview', 'tree'] as const).find((name) => params.has(name));
  return {
    page: page ?? (hasPlace ? 'rows' : 'start'),
    query: {
      place,
      index: one('index'),
      values: params.getAll('is'),
      from: one('from'),
      below: one('below'),
      prefix: one('prefix'),
      isDescending: params.has('descending'),
      where: params.getAll('where'),
      text: one('text') ?? '',
    },
    anchor: kind === undefined ? FIRST : { kind, at: one(kind) ?? '' },
    row: one(page === 'tree' ? 'table' : 'row'),
    isFollowing: params.has('follow'),
  };
}

/**
 * The form of the panel sets these while it holds text that is not saved, and while it waits for the result of a save.
 */
export const unsaved = { isSet: false, isSaving: false };

/** Asks the user before unsaved text, or the result of a save, is lost. Returns true if the caller may go on. */
export function mayDiscard(): boolean {
  if (unsaved.isSaving) return confirm('The save has not ended, and may still succeed or fail. Leave it?');
  return !unsaved.isSet || confirm('Discard your unsaved edit?');
}

/** The panel keeps its state while this text stays the same. */
export function panelId({ page, query, row }: View): string {
  return JSON.stringify([page, query.place, row]);
}

export function useView(): [View, Navigate] {
  const [view, setView] = useState(() => parseHash(location.hash));
  const latest = useRef(view);
  // The view goes through its text, so that equal views have equal JSON.
  const adopt = (hash: string): boolean => {
    const next = parseHash(hash);
    if (panelId(next) !== panelId(latest.current) && !mayDiscard()) return false;
    setView((latest.current = next));
    return true;
  };
  useEffect(() => {
    const onHash = (): void => {
      if (!adopt(location.hash)) history.pushState(null, '', hashOf(latest.current));
    };
    const onUnload = (event: Event): void => {
      if (unsaved.isSet || unsaved.isSaving) event.preventDefault();
    };
    addEventListener('popstate', onHash);
    addEventListener('beforeunload', onUnload);
    return () => {
      removeEventListener('popstate', onHash);
      removeEventListener('beforeunload', onUnload);
    };
  }, []);
  const navigate: Navigate = (next, { replace = false } = {}) => {
    const hash = hashOf(next);
    if (hash === hashOf(latest.current) || !adopt(hash)) return;
    history[replace ? 'replaceState' : 'pushState'](null, '', hash);
  };
  return [view, navigate];
}
