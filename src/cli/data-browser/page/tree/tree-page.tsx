/** The storage of a workdir: the history of its manifest, its levels after the selected edit, and its value log. */

import type { JSX } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import type { Problem } from '../../shared/messages.js';
import { isPresent } from '../../shared/tree-layout.js';
import type { TableCheck, Tree, TreeTable } from '../../shared/tree-messages.js';
import { Blank, Button, Failed, Notice, ProblemNotice, sentence } from '../controls.js';
import { type Loaded, useCall, useCounter } from '../hooks.js';
import { Card } from '../overview/overview-page.js';
import type { Navigate, View } from '../view.js';
import { Drawing } from './drawing.js';
import { Faults } from './faults.js';
import { Segments } from './segments.js';
import { TablePanel } from './table-panel.js';
import { Timeline } from './timeline.js';
import { amountText, counted } from './tree-text.js';

interface TreeProps {
  readonly view: View;
  readonly navigate: Navigate;
  readonly menu: JSX.Element;
  /** Explains why the rows cannot be read. */
  readonly rowsProblem: Problem | undefined;
  /** Tries again to read the rows. */
  readonly onReload: () => void;
}

/**
 * Returns the index of the selected edit, and its setter. A reload keeps an earlier edit selected, unless the manifest
 * was rewritten.
 */
function useEdit(tree: Tree | undefined): [number, (edit: number) => void] {
  const [chosen, setChosen] = useState<{ history: string; edit: number } | undefined>(undefined);
  const history = `${tree?.manifest} ${tree?.edits[0]?.timeMs}`;
  const last = (tree?.edits.length ?? 0) - 1;
  return [
    chosen?.history === history ? Math.min(chosen.edit, last) : last,
    (edit) => setChosen(edit === last ? undefined : { history, edit }),
  ];
}

/** Adds the damage that a check has found to the tree. */
function withDamage(tree: Tree, { damaged, faults, advice }: TableCheck): Tree {
  return {
    ...tree,
    tables: tree.tables.map((table) => ({ ...table, fault: table.fault ?? damaged[table.number] })),
    faults: [...new Set([...tree.faults, ...faults])],
    advice: advice || tree.advice,
  };
}

/** Reads the tree, and checks its tables on demand. A new `version` drops the check, because files may have changed. */
function useCheckedTree(version: number): Loaded<Tree> & { check: Loaded<TableCheck>; onCheck: () => void } {
  const loaded = useCall('tree', {}, version);
  const [checkedVersion, setCheckedVersion] = useState<number>();
  const [checks, checkAgain] = useCounter();
  const called = useCall('checkTables', checkedVersion === version ? {} : null, checks);
  const check: Loaded<TableCheck> = called.isLoading ? { isLoading: true } : called;
  const value = useMemo(
    () => (loaded.value && check.value ? withDamage(loaded.value, check.value) : loaded.value),
    [loaded.value, check.value],
  );
  const onCheck = (): void => {
    setCheckedVersion(version);
    checkAgain();
  };
  return { ...loaded, value, check, onCheck };
}

export function TreePage({ view, navigate, menu, rowsProblem, onReload }: TreeProps): JSX.Element {
  const [version, readAgain] = useCounter();
  const reload = (): void => {
    readAgain();
    onReload();
  };
  const { value: tree, problem, isLoading, check, onCheck } = useCheckedTree(version);
  const valueLog = useCall('valueLog', tree ? {} : null, version);
  const [edit, onEdit] = useEdit(tree);
  // A table that has moved is shown in the level that it had at the selected edit, or had last before that edit.
  const placements = tree?.tables.filter(({ number }) => String(number) === view.row) ?? [];
  const table = placements.findLast(({ added }) => added <= edit) ?? placements[0];
  const onOpen = (next: TreeTable | undefined): void => navigate({ ...view, row: next?.number.toString() });
  const hasPanel = tree !== undefined && view.row !== undefined;
  const present = tree?.tables.filter((one) => isPresent(one, edit));
  return (
    <div class={`rows-page ${hasPanel ? 'has-panel' : ''}`}>
      <div class="listing">
        <header class="page-head">
          <span class="only-narrow">{menu}</span>
          <h1>Tree</h1>
          {present && <span class="count">{amountText(present)}</span>}
          {(isLoading || valueLog.isLoading) && <span class="spinner" />}
          <div class="actions">
            <Button
              label="Check all tables"
              icon="check"
              look="compact"
              isDisabled={!tree || check.isLoading}
              onClick={onCheck}
            />
            <Button label="Reload" icon="refresh" look="icon" onClick={reload} />
          </div>
        </header>
        {!tree && problem && <Failed problem={problem} onRetry={reload} />}
        {!tree && !problem && <Blank title="Reading the manifest" />}
        {tree && (
          <div class="storage">
            {problem && <ProblemNotice problem={problem} />}
            <CheckNotice check={check} />
            <Problems {...{ tree, rowsProblem }} />
            {edit >= 0 && <Timeline {...{ tree, edit, onEdit }} />}
            {tree.tables.length > 0 && <Drawing {...{ tree, edit, onOpen }} selected={table} />}
            {tree.tables.length === 0 && !tree.isCutShort && edit >= 0 && (
              <Notice tone="info" title="There are no tables yet">
                All rows are in memory and in the log, until they fill a memtable.
              </Notice>
            )}
            <Card
              title="Value log"
              note="As it is now, whichever edit is selected"
              loaded={valueLog}
              waiting="Reading the logs"
            >
              {(value) => <Segments valueLog={value} />}
            </Card>
          </div>
        )}
      </div>
      {hasPanel && <TablePanel {...{ tree, edit, table, version, onEdit, onOpen }} />}
    </div>
  );
}

function CheckNotice({ check }: { readonly check: Loaded<TableCheck> }): JSX.Element | null {
  const { value, problem, isLoading } = check;
  if (isLoading) return <Notice tone="info">Reading every block of every table…</Notice>;
  if (problem) return <ProblemNotice problem={problem} />;
  if (value === undefined || value.faults.length > 0) return null;
  return (
    <Notice tone="good" title={`The check has found no damage in ${counted(value.tables, 'table')}`}>
      <code>nokv check</code> also verifies the logs and the value log.
    </Notice>
  );
}

function Problems(props: Pick<TreeProps, 'rowsProblem'> & { readonly tree: Tree }): JSX.Element {
  const { tree, rowsProblem } = props;
  return (
    <>
      {rowsProblem && (
        <Notice tone="error" title="The rows cannot be read">
          {sentence(rowsProblem.message)} {sentence(rowsProblem.hint)}
        </Notice>
      )}
      <Faults title="Files are missing or corrupt" faults={tree.faults} advice={tree.advice}>
        {tree.isCutShort &&
          'The history ends before the corrupt edit, so the database may have other tables than these.'}
      </Faults>
      {tree.regionsFault !== undefined && (
        <Notice tone="warning" title="The bounds of the regions cannot be read">
          {sentence(tree.regionsFault)}
        </Notice>
      )}
    </>
  );
}
