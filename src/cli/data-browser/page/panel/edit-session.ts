/** The steps of one change: the user edits a text, reviews the difference, and saves. No failure discards the text. */

import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { prettyJson } from '../../shared/json-tree.js';
import { mergeEdit, WHOLE_VALUE } from '../../shared/merge-edit.js';
import type { Doubt, Edit, LastEdit, Place, Preview, Problem, RowDetail, ValueForm } from '../../shared/messages.js';
import { call, problemIn, UNREACHABLE } from '../api.js';
import { placeId, unsaved } from '../view.js';
import { zonedTime } from './value-view.js';

/** `row` is the row as the user has seen it. */
export type Intent =
  | { readonly kind: 'add'; readonly row?: undefined }
  | { readonly kind: 'edit' | 'delete'; readonly row: RowDetail };

export interface EditState {
  /** The row that the change expects to replace. A new row has none. */
  readonly base: RowDetail | undefined;
  readonly key: string;
  readonly form: ValueForm;
  readonly text: string;
  /** Counts the times that the session itself has replaced `text`. */
  readonly replacements: number;
  /** The expiry time of a new row, or 0. It is that of the deleted row that the new one replaces. */
  readonly expiresAt: number;
  /** The expiry that the user has typed. While it is undefined, the row keeps its expiry time. */
  readonly expiry: string | undefined;
  /** True if the user has confirmed the encodings in `doubts` during this review. */
  readonly isConfirmed: boolean;
  /** The fields in which the edit replaces the change of another writer. */
  readonly overwritten: readonly string[];
  /** The row as it would be stored. It is set during the review. */
  readonly preview: Preview | undefined;
  /** The current row after a conflict, or null if it is gone. */
  readonly current: RowDetail | null | undefined;
  readonly problem: Problem | undefined;
  readonly isBusy: boolean;
}

export interface EditSession extends EditState {
  /** The place with the encodings of the edit. */
  readonly place: Place;
  /** The guessed encodings that the user must confirm before the save. */
  readonly doubts: readonly Doubt[];
  readonly set: (change: Partial<EditState>) => void;
  readonly review: () => void;
  readonly save: () => void;
  /** Makes the current row the base after a conflict. */
  readonly rebase: () => void;
}

export interface EditEvents {
  readonly onSaved: (edit: LastEdit) => void;
  /** Called when a save finds that the row which the page shows is out of date. */
  readonly onConflict: () => void;
}

/** A save whose response is lost may still have been written. */
const LOST_RESPONSE: Problem = {
  ...UNREACHABLE,
  hint: 'The change may or may not have been written. Copy your text, and look at the row when the command runs again',
};

export const isJson = (form: ValueForm): boolean => form === 'json' || form === 'tagged';

/** Returns a value as the editor and the difference show it. */
export function editableText({ form, text }: Pick<RowDetail, 'form' | 'text'>): string {
  if (isJson(form)) return prettyJson(text);
  if (form === 'text') return text;
  return (text.match(/.{1,32}/g) ?? []).map((line) => line.replaceAll(/..(?!$)/g, '$& ')).join('\n');
}

export const editableExpiry = (expiresAt: number): string => (expiresAt === 0 ? 'never' : zonedTime(expiresAt));

/** The encodings that the user has confirmed with a save since the page was loaded. */
const confirmed = new Set<string>();
const confirmationOf = (place: Place, { part }: Doubt): string => JSON.stringify([placeId(place), part, place[part]]);

/** Returns the doubts about the encodings that the user has neither chosen above the table nor confirmed before. */
function openDoubts(preview: Preview | undefined, place: Place, chosen: Place): Doubt[] {
  return (preview?.doubts ?? []).filter(
    (doubt) => chosen[doubt.part] !== place[doubt.part] && !confirmed.has(confirmationOf(place, doubt)),
  );
}

/**
 * After the review, the edit names the time that the review has shown, because a duration would count from the save.
 */
function editOf(place: Place, { kind }: Intent, state: EditState): Edit {
  const { base, key, form, text, expiresAt, expiry, preview } = state;
  const reviewedMs = expiry === undefined ? 0 : (preview?.expiresAt ?? 0);
  return {
    place,
    row: base === undefined ? { key, expiresAt } : { id: base.id, revision: base.revision },
    value: kind === 'delete' ? undefined : { form, text },
    expiry: reviewedMs > 0 ? new Date(reviewedMs).toISOString() : expiry,
  };
}

function firstState({ row }: Intent, { valueEncoding }: Place): EditState {
  const form =
    row?.form ??
    (valueEncoding === 'json' ? 'json' : valueEncoding === 'bytes' || valueEncoding === 'utf8' ? 'text' : 'tagged');
  const text = row === undefined ? (isJson(form) ? '{\n  \n}' : '') : editableText(row);
  const none = { preview: undefined, current: undefined, problem: undefined };
  return {
    base: row,
    key: row?.key ?? '',
    form,
    text,
    replacements: 0,
    expiresAt: 0,
    expiry: undefined,
    isConfirmed: false,
    overwritten: [],
    isBusy: false,
    ...none,
  };
}

/**
 * The fields that the user has not touched get their current values, so the edit does not undo the other writer's
 * change.
 */
function rebased(state: EditState): Partial<EditState> {
  const { base, current, form, text, expiry, replacements } = state;
  const next = { base: current ?? undefined, current: undefined, problem: undefined };
  if (!base) return next;
  if (!current) return { ...next, expiresAt: base.expiresAt > Date.now() ? base.expiresAt : 0 };
  const ofExpiry = expiry !== undefined && current.expiresAt !== base.expiresAt ? ['the expiry'] : [];
  // The edit still replaces the changes that it has met in an earlier conflict.
  const replacing = (names: readonly string[]): string[] => [...new Set([...state.overwritten, ...names, ...ofExpiry])];
  if (current.form === form && text === editableText(base)) {
    return {
      ...next,
      text: editableText(current),
      overwritten: replacing([]),
      replacements: replacements + 1,
    };
  }
  if (!isJson(form) || current.form !== form) {
    return {
      ...next,
      overwritten: replacing(current.text === base.text ? [] : [WHOLE_VALUE]),
    };
  }
  try {
    JSON.parse(text);
  } catch {
    const message = 'Your text is not valid JSON';
    return {
      problem: { code: 'NOKV_INVALID', message, hint: 'Correct it, and apply your edit again' },
    };
  }
  const { json, overwritten } = mergeEdit(base.text, text, current.text);
  return {
    ...next,
    text: prettyJson(json),
    overwritten: replacing(overwritten),
    replacements: replacements + 1,
  };
}

/** Tracks whether the form is still mounted, because a save can end after the user has left it. */
function useIsOpen(): { readonly current: boolean } {
  const isOpen = useRef(true);
  useLayoutEffect(
    () => () => {
      isOpen.current = false;
      unsaved.isSaving = false;
    },
    [],
  );
  return isOpen;
}

/** `shownPlace` has the encodings that the table uses, and `chosen` only those that the user has chosen. */
export function useEditSession(
  shownPlace: Place,
  chosen: Place,
  intent: Intent,
  { onSaved, onConflict }: EditEvents,
): EditSession {
  // The text keeps the encodings in which it was written, even if the table makes another guess.
  const [[place, first]] = useState(() => [shownPlace, firstState(intent, shownPlace)] as const);
  const [state, setState] = useState(first);
  const set = (change: Partial<EditState>): void => setState((last) => ({ ...last, ...change }));
  const { base, key, text, expiry, isBusy } = state;
  useLayoutEffect(() => {
    unsaved.isSet = text !== first.text || key !== first.key || expiry !== undefined;
    return () => void (unsaved.isSet = false);
  }, [text, key, expiry]);
  const isOpen = useIsOpen();
  const edit = editOf(place, intent, state);
  const doubts = openDoubts(state.preview, place, chosen);
  const step = (work: () => Promise<Partial<EditState>>): void => {
    if (isBusy) return;
    set({ isBusy: true, problem: undefined });
    void work()
      .catch((error: unknown): Partial<EditState> => ({ problem: problemIn(error) }))
      .then((change) =>
        setState((last) => {
          // The user may have typed meanwhile, and a preview of the earlier text must not lead to a save of the new
          // one.
          const isSame = last.text === text && last.key === key && last.expiry === expiry;
          return {
            ...last,
            ...change,
            preview: isSame ? change.preview : undefined,
            isBusy: false,
          };
        }),
      );
  };
  const save = async (): Promise<Partial<EditState>> => {
    try {
      unsaved.isSaving = true;
      const saved = await call('save', edit).finally(() => isOpen.current && (unsaved.isSaving = false));
      for (const doubt of doubts) confirmed.add(confirmationOf(place, doubt));
      // If the user has left the form, another row may be open.
      if (isOpen.current) onSaved(saved);
      return {};
    } catch (error) {
      const problem = problemIn(error);
      if (problem.code !== 'NOKV_CHANGED' || base === undefined) {
        return { problem: problem === UNREACHABLE ? LOST_RESPONSE : problem };
      }
      onConflict();
      const current = await call('row', { place, id: base.id });
      return current?.revision === base.revision ? { problem } : { current };
    }
  };
  return {
    ...state,
    place,
    doubts,
    set,
    review: () => step(async () => ({ preview: await call('preview', edit), isConfirmed: false })),
    save: () => step(save),
    rebase: () => set(rebased(state)),
  };
}
