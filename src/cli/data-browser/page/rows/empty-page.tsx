/** Says why a page of the table has no rows, and what to do next. */

import type { JSX } from 'preact';
import { Blank, Button, Failed } from '../controls.js';
import { FIRST, type Navigate, type View, viewOf } from '../view.js';
import { isSearch, type PageState } from './page-loader.js';

interface EmptyProps {
  readonly view: View;
  readonly page: PageState;
  readonly navigate: Navigate;
  readonly onAdd: (() => void) | undefined;
  readonly onRetry: () => void;
}

export function EmptyPage(props: EmptyProps): JSX.Element {
  const { view, page, navigate, onAdd } = props;
  const { query, anchor } = view;
  const isNarrowed = isSearch(query) || query.values.length > 0 || Boolean(query.prefix || query.from || query.below);
  const all = <Button label="Show all rows" onClick={() => navigate(viewOf(query.place))} />;
  const first = <Button label="Go to the first page" onClick={() => navigate({ ...view, anchor: FIRST })} />;
  if (page.problem !== undefined) {
    return (
      <Failed problem={page.problem} onRetry={props.onRetry}>
        {(isNarrowed || query.index !== undefined || anchor.kind !== 'first') && all}
      </Failed>
    );
  }
  if (page.phase === 'loading') {
    if (!isSearch(query)) return <Blank title="Loading rows" />;
    const text = 'Matches appear as they are found. An index or a prefix of the key makes a search shorter.';
    return <Blank title="Searching" text={text} />;
  }
  if (page.phase === 'stopped') {
    const text = 'The search has not reached the last row. You can continue it below.';
    return (
      <Blank icon="search" title="No match so far" text={text}>
        {all}
      </Blank>
    );
  }
  if (anchor.kind !== 'first' && anchor.kind !== 'last') {
    const title = anchor.kind === 'key' ? 'There is no row at this key or behind it' : 'There are no further rows';
    return (
      <Blank icon="search" title={title}>
        {first}
      </Blank>
    );
  }
  if (isNarrowed) {
    return (
      <Blank icon="search" title="No row matches" text={adviceFor(view)}>
        {all}
      </Blank>
    );
  }
  if (query.index !== undefined) {
    return (
      <Blank
        icon="index"
        title="This index has no entries"
        text="A sparse index leaves out the rows that lack its fields."
      >
        {all}
      </Blank>
    );
  }
  return (
    <Blank
      icon="table"
      title="There are no rows here"
      text="Turn on Follow to see them arrive when your application writes."
    >
      {onAdd && <Button label="Add a row" icon="plus" look="primary" onClick={onAdd} />}
    </Blank>
  );
}

function adviceFor({ query }: View): JSX.Element {
  if (query.where.length > 0) {
    return (
      <>
        A value must have the type of its field: <code>5</code> is a number, <code>"5"</code> is text, and{' '}
        <code>2026-01-31</code> is a date.
      </>
    );
  }
  if (query.from || query.below) {
    return (
      <>
        A range includes its start, and excludes its end. A time needs a zone, as in <code>2026-01-31 12:00:00Z</code>.
      </>
    );
  }
  if (query.values.length > 0) {
    return <>An index finds only whole values. To find the start of a text, or a whole day, give a range.</>;
  }
  return <>Check the spelling. A search ignores case, and a prefix does not.</>;
}
