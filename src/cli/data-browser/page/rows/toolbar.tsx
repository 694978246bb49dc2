/** The controls that order and narrow the rows. Each applies when the user presses Enter. */

import { createContext, type JSX } from 'preact';
import { useContext, useRef, useState } from 'preact/hooks';
import { ENCODINGS } from '../../shared/encodings.js';
import type { EncodingName, IndexSummary, PlaceInfo } from '../../shared/messages.js';
import { Button, fieldOf, Icon } from '../controls.js';
import { useShortcuts } from '../hooks.js';
import { FIRST, type Navigate, NO_BOUNDS, type View, withQuery } from '../view.js';
import { Conditions } from './conditions.js';

interface ControlProps {
  readonly view: View;
  readonly info: PlaceInfo | undefined;
  readonly navigate: Navigate;
}

/** Identifies the query that the table shows. */
const AppliedQuery = createContext('');

export function Toolbar(props: ControlProps & { readonly columns: readonly string[] }): JSX.Element {
  const { view, info, navigate, columns } = props;
  const { query } = view;
  const search = useRef<HTMLInputElement>(null);
  const [draft, setDraft] = useState<string>();
  useShortcuts({ '/': () => search.current?.select(), f: () => setDraft('') });
  const index = info?.indexes.find(({ name }) => name === query.index);
  const find = (event: Event): void => {
    event.preventDefault();
    navigate(withQuery(view, { text: search.current?.value ?? '' }));
  };
  return (
    <div class="toolbar">
      <AppliedQuery.Provider value={JSON.stringify(query)}>
        <div class="controls">
          <Order {...props} />
          {query.index === undefined ? (
            <KeyField {...props} />
          ) : (
            index && (
              <>
                <IndexValues {...props} index={index} />
                <IndexRange {...props} index={index} />
              </>
            )
          )}
          <form class="group search" role="search" onSubmit={find}>
            <Icon name="search" />
            <TextField
              inputRef={search}
              label="Search text"
              value={query.text}
              onClear={() => navigate(withQuery(view, { text: '' }))}
            />
          </form>
          <Button label="Filter" icon="filter" onClick={() => setDraft('')} />
          {info && !info.isDefined && query.place.redis === undefined && <Encodings {...props} info={info} />}
          <span class="pending-hint soft">Press Enter to apply</span>
        </div>
      </AppliedQuery.Provider>
      <Conditions {...{ view, navigate, columns, draft, setDraft }} />
    </div>
  );
}

/**
 * An input that marks the user's text until it is applied, and drops it when `value` or the query changes. Emptying it
 * takes effect at once.
 */
function TextField(props: {
  readonly label: string;
  readonly value: string;
  readonly inputRef?: { current: HTMLInputElement | null };
  readonly onClear: () => void;
}): JSX.Element {
  const over = useContext(AppliedQuery) + props.value;
  const [typed, setTyped] = useState({ over, text: props.value });
  if (typed.over !== over) setTyped({ over, text: props.value });
  const shown = typed.over === over ? typed.text : props.value;
  return (
    <input
      ref={props.inputRef ?? null}
      type="search"
      name="text"
      autocomplete="off"
      spellcheck={false}
      aria-label={props.label}
      placeholder={props.label}
      class={shown === props.value ? '' : 'is-pending'}
      value={shown}
      onInput={({ currentTarget: { value: text } }) => {
        setTyped({ over, text });
        if (text === '' && props.value !== '') props.onClear();
      }}
      onKeyDown={({ key, currentTarget }) => key === 'Escape' && currentTarget.value === '' && currentTarget.blur()}
    />
  );
}

function Order({ view, info, navigate }: ControlProps): JSX.Element {
  const { index, isDescending } = view.query;
  const names = (info?.indexes ?? []).map(({ name }) => name);
  const orders = [undefined, ...new Set(index === undefined ? names : [...names, index])];
  const choose = (at: number): void => navigate(withQuery(view, { index: orders[at], ...NO_BOUNDS }));
  return (
    <div class="group">
      {orders.length > 1 && (
        <select
          aria-label="Order by"
          value={orders.indexOf(index)}
          onChange={({ currentTarget }) => choose(currentTarget.selectedIndex)}
        >
          {orders.map((name, at) => (
            <option value={at}>{name === undefined ? 'Key order' : `Index ${name}`}</option>
          ))}
        </select>
      )}
      <Button
        label={isDescending ? 'Descending order' : 'Ascending order'}
        icon={isDescending ? 'down' : 'up'}
        look="icon"
        onClick={() => navigate(withQuery(view, { isDescending: !isDescending }))}
      />
    </div>
  );
}

function KeyField({ view, navigate }: ControlProps): JSX.Element {
  const { query, anchor } = view;
  const [chosen, choose] = useState(query.prefix ? 'prefix' : 'key');
  const mode = query.prefix ? 'prefix' : anchor.kind === 'key' ? 'key' : chosen;
  const value = query.prefix || (anchor.kind === 'key' ? anchor.at : '');
  const apply = (how: string, text: string): void => {
    const next = withQuery(view, { prefix: how === 'prefix' ? text : undefined });
    navigate({ ...next, anchor: how === 'key' && text !== '' ? { kind: 'key', at: text } : FIRST });
  };
  const submit = (event: Event): void => {
    event.preventDefault();
    apply(mode, fieldOf(event, 'text')[0] ?? '');
  };
  const switchTo = (how: string): void => {
    choose(how);
    if (value !== '') apply(how, value);
  };
  return (
    <form class="group key-field" onSubmit={submit}>
      <select aria-label="Use of the key" value={mode} onChange={({ currentTarget }) => switchTo(currentTarget.value)}>
        <option value="key">Go to</option>
        <option value="prefix">Prefix</option>
      </select>
      <TextField label="Key" value={value} onClear={() => apply(mode, '')} />
    </form>
  );
}

/** An index can be searched only by its first fields, so each field appears once those before it have values. */
function IndexValues({ view, navigate, index }: ControlProps & { readonly index: IndexSummary }): JSX.Element {
  const { values } = view.query;
  const apply = (given: readonly string[]): void => {
    const end = given.indexOf('');
    const next = end < 0 ? given : given.slice(0, end);
    // The range belongs to the first field without a value.
    navigate(withQuery(view, { ...(next.length !== values.length && NO_BOUNDS), values: next }));
  };
  const submit = (event: Event): void => {
    event.preventDefault();
    apply(fieldOf(event, 'text'));
  };
  return (
    <form class="group index-values" onSubmit={submit}>
      {index.fields.slice(0, values.length + 1).map((field, at) => (
        <TextField label={`${field} is`} value={values[at] ?? ''} onClear={() => apply(values.slice(0, at))} />
      ))}
      <button type="submit" hidden />
    </form>
  );
}

/** A range applies to the first field that has no value. */
function IndexRange({ view, navigate, index }: ControlProps & { readonly index: IndexSummary }): JSX.Element | null {
  const { values, from = '', below = '' } = view.query;
  const field = index.fields[values.length];
  if (field === undefined) return null;
  const submit = (event: Event): void => {
    event.preventDefault();
    const [lower, upper] = fieldOf(event, 'text');
    navigate(withQuery(view, { from: lower, below: upper }));
  };
  return (
    <form key={field} class="group index-range" onSubmit={submit}>
      <span aria-hidden="true">≥</span>
      <TextField label={`${field} from`} value={from} onClear={() => navigate(withQuery(view, { from: undefined }))} />
      <span aria-hidden="true">&lt;</span>
      <TextField
        label={`${field} below`}
        value={below}
        onClear={() => navigate(withQuery(view, { below: undefined }))}
      />
      <button type="submit" hidden />
    </form>
  );
}

function Encodings({ view, info, navigate }: ControlProps & { readonly info: PlaceInfo }): JSX.Element {
  const choose = (part: 'keyEncoding' | 'valueEncoding', name: string): void => {
    const place = { ...view.query.place, [part]: name as EncodingName };
    navigate(withQuery(view, { place }));
  };
  return (
    <div class="group">
      {(['keyEncoding', 'valueEncoding'] as const).map((part) => (
        <select
          aria-label={part === 'keyEncoding' ? 'Encoding of the keys' : 'Encoding of the values'}
          value={info[part]}
          disabled={info.recorded?.includes(part) === true}
          title={
            info.recorded?.includes(part) === true
              ? 'The application has recorded this encoding.'
              : 'This encoding is not recorded, so the page guesses it. Choose that of your application.'
          }
          onChange={({ currentTarget }) => {
            choose(part, currentTarget.value);
            // The choice shows once the table uses it, because the user may decline to discard an edit for it.
            currentTarget.value = info[part];
          }}
        >
          {ENCODINGS[part].map((name) => (
            <option value={name}>
              {part === 'keyEncoding' ? 'Keys' : 'Values'}: {name}
            </option>
          ))}
        </select>
      ))}
    </div>
  );
}
