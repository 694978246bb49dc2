/** Shows and edits the conditions of a filter. The server parses them, exactly as it does for `--where`. */

import type { JSX } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { Button, fieldOf } from '../controls.js';
import { type Navigate, type View, withQuery } from '../view.js';

const COMPARISONS = [
  ['=', '= is'],
  ['!=', '≠ is not'],
  ['<', '< less than'],
  ['<=', '≤ at most'],
  ['>', '> more than'],
  ['>=', '≥ at least'],
  ['~', '~ contains'],
] as const;

/** Splits a condition for the form. It ignores the signs within a quoted name. */
const PARTS = /^((?:"(?:[^"\\]|\\.)*"|[^"=!<>~])*)(!=|<=|>=|[=<>~])(.*)$/s;

/** Returns the name of a field as a condition needs it. */
const fieldText = (name: string): string => (/^[\p{L}\p{N}_$-]+$/u.test(name) ? name : JSON.stringify(name));

interface ConditionsProps {
  readonly view: View;
  /** The fields of the visible rows. */
  readonly columns: readonly string[];
  /** The condition that the form replaces, '' for a new one, or undefined while the form is closed. */
  readonly draft: string | undefined;
  readonly setDraft: (draft: string | undefined) => void;
  readonly navigate: Navigate;
}

export function Conditions(props: ConditionsProps): JSX.Element | null {
  const { view, draft, setDraft, navigate } = props;
  const { where } = view.query;
  if (where.length === 0 && draft === undefined) return null;
  const remove = (gone: string): void => navigate(withQuery(view, { where: where.filter((one) => one !== gone) }));
  return (
    <div class="conditions">
      {where
        .filter((condition) => condition !== draft)
        .map((condition) => (
          <span class="chip">
            <button type="button" title="Change this condition" onClick={() => setDraft(condition)}>
              {condition}
            </button>
            <Button label={`Remove ${condition}`} icon="close" look="icon" onClick={() => remove(condition)} />
          </span>
        ))}
      {draft !== undefined && <ConditionForm key={draft} {...props} draft={draft} />}
    </div>
  );
}

/**
 * Puts the parts of a condition into the controls of the form, and focuses the part that the user will probably type.
 */
function fill(form: HTMLFormElement, condition: string): void {
  const [, field = condition, comparison = '=', value = ''] = PARTS.exec(condition) ?? [];
  const controls = [...form.querySelectorAll<HTMLInputElement>('input, select')];
  for (const [at, control] of controls.entries()) control.value = [field, comparison, value][at] ?? '';
  controls.at(condition === '' ? 0 : -1)?.focus();
}

function ConditionForm({
  view,
  columns,
  draft,
  setDraft,
  navigate,
}: ConditionsProps & { readonly draft: string }): JSX.Element {
  const form = useRef<HTMLFormElement>(null);
  useLayoutEffect(() => fill(form.current as HTMLFormElement, draft), []);
  const submit = (event: Event): void => {
    event.preventDefault();
    const [name = '', sign = '', given = ''] = fieldOf(event, 'part');
    // A whole condition may also be typed into the first field. Without a field, the condition applies to the whole
    // value.
    const condition = given === '' && PARTS.test(name) ? name : `${name || '.'}${sign}${given || '""'}`;
    const { where } = view.query;
    const next = where.includes(draft) ? where.map((one) => (one === draft ? condition : one)) : [...where, condition];
    navigate(withQuery(view, { where: [...new Set(next)] }));
    setDraft(undefined);
  };
  return (
    <form
      ref={form}
      class="condition-form"
      onSubmit={submit}
      onKeyDown={({ key }) => key === 'Escape' && setDraft(undefined)}
    >
      <div class="group">
        <input
          name="part"
          list="fields"
          aria-label="Field"
          placeholder="field or a.b"
          autocomplete="off"
          spellcheck={false}
        />
        <select name="part" aria-label="Comparison">
          {COMPARISONS.map(([sign, text]) => (
            <option value={sign}>{text}</option>
          ))}
        </select>
        <input
          name="part"
          aria-label="Value"
          placeholder='5, open, "5", 2026-01-31'
          autocomplete="off"
          spellcheck={false}
        />
      </div>
      <datalist id="fields">
        {columns.map((name) => (
          <option value={fieldText(name)} />
        ))}
      </datalist>
      <Button label="Apply" look="primary" />
      <Button label="Close the filter" icon="close" look="icon" onClick={() => setDraft(undefined)} />
    </form>
  );
}
