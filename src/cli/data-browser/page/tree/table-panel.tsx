/**
 * The panel beside the tree. It shows the history and the overlaps of one table, and what `sst inspect` knows of it.
 */

import type { JSX } from 'preact';
import { countText } from '../../../../cluster/pd/ui/format.js';
import { isPresent, overlap } from '../../shared/tree-layout.js';
import type { TableDetail, Tree, TreeTable } from '../../shared/tree-messages.js';
import { Blank, Button, Notice, ProblemNotice } from '../controls.js';
import { useCall, useShortcuts } from '../hooks.js';
import { usePanelFocus } from '../panel/row-panel.js';
import { Faults } from './faults.js';
import { amountsByLevel } from './tree-text.js';

interface PanelProps {
  readonly tree: Tree;
  readonly edit: number;
  /** Undefined if the history does not have the table that the address names. */
  readonly table: TreeTable | undefined;
  /** Changes when the tree is read again. */
  readonly version: number;
  readonly onEdit: (edit: number) => void;
  readonly onOpen: (table: TreeTable | undefined) => void;
}

export function TablePanel(props: PanelProps): JSX.Element {
  const { tree, edit, table, version, onOpen } = props;
  const panel = usePanelFocus(false);
  const { value, problem } = useCall('table', table ? { number: table.number } : null, version);
  const row = tree.tables.filter((one) => one === table || (one.level === table?.level && isPresent(one, edit)));
  const step = (label: string, icon: 'left' | 'right', by: number): JSX.Element => {
    const next = table && row[row.indexOf(table) + by];
    return <Button {...{ label, icon }} look="icon" isDisabled={!next} onClick={() => onOpen(next)} />;
  };
  const close = (): void => onOpen(undefined);
  useShortcuts({ Escape: close });
  return (
    <aside ref={panel} class="panel table-panel" aria-label="Table" tabIndex={-1}>
      <header>
        <h2>{table ? `Table ${table.number} in L${table.level}` : 'Table'}</h2>
        <div class="pager">
          {step('Previous table of the level', 'left', -1)}
          {step('Next table of the level', 'right', 1)}
        </div>
        <Button label="Close the table" icon="close" look="icon" onClick={close} />
      </header>
      {table === undefined || value === null ? (
        <Blank
          icon="search"
          title="The manifest does not mention this table"
          text="It may have been removed before the last rewrite of the manifest. Reload the tree, and select another table."
        />
      ) : (
        <div class="panel-body" tabIndex={0} role="group" aria-label="Properties">
          {problem && <ProblemNotice problem={problem} />}
          {value && <Faults title="The table is missing or corrupt" faults={value.faults} advice={value.advice} />}
          <Life {...props} table={table} />
          {value && <Properties detail={value} />}
          {!value && !problem && (
            <p class="progress" role="status">
              <span class="spinner" /> Reading every block…
            </p>
          )}
        </div>
      )}
    </aside>
  );
}

function Life({ tree, edit, table, onEdit }: PanelProps & { table: TreeTable }): JSX.Element {
  const link = (label: string, index: number): JSX.Element => (
    <div>
      <dt>{label}</dt>
      <dd>
        <Button
          label={`edit ${countText(index + 1)}, ${tree.edits[index]?.reason}`}
          look="link"
          onClick={() => onEdit(index)}
        />
      </dd>
    </div>
  );
  const others = tree.tables.filter((one) => one !== table && isPresent(one, edit) && overlap(one, table));
  return (
    <dl class="properties">
      <div>
        <dt>from</dt>
        <dd>{tree.keys[table.lower]}</dd>
      </div>
      <div>
        <dt>to</dt>
        <dd>{tree.keys[table.upper]}</dd>
      </div>
      {link(table.added === 0 ? `already in L${table.level} at` : `entered L${table.level}`, table.added)}
      {table.removed !== undefined && link(`left L${table.level}`, table.removed)}
      {isPresent(table, edit) && (
        <div>
          <dt>overlaps</dt>
          <dd>{amountsByLevel(others).join('\n') || 'no table'}</dd>
        </div>
      )}
    </dl>
  );
}

function Properties({ detail }: { readonly detail: TableDetail }): JSX.Element {
  return (
    <>
      <h3>{detail.name}</h3>
      {detail.isRemoved && (
        <Notice tone="info" title="The database no longer has this table">
          These properties are from the manifest.
        </Notice>
      )}
      <dl class="properties">
        {detail.facts.map(([label, text], at) => (
          <div>
            <dt>{label !== detail.facts[at - 1]?.[0] && label}</dt>
            <dd>{text}</dd>
          </div>
        ))}
      </dl>
    </>
  );
}
