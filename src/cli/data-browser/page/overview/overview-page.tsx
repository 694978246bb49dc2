/** The overview: the space by collection, the levels, and the findings of the doctor. Each card loads on its own. */

import type { ComponentChildren, JSX } from 'preact';
import { useState } from 'preact/hooks';
import { backupTexts, bytesText, countText } from '../../../../cluster/pd/ui/format.js';
import type { Health, PlaceSize, Space, Status, Storage } from '../../shared/messages.js';
import { Button, Icon, Notice, ProblemNotice } from '../controls.js';
import { type Loaded, useCall, useCounter } from '../hooks.js';
import { DiskUse, Levels, PlaceSizes, Stores } from './charts.js';

interface OverviewProps {
  readonly status: Status | undefined;
  readonly menu: JSX.Element;
}

export function OverviewPage({ status, menu }: OverviewProps): JSX.Element {
  const [reloads, reload] = useCounter();
  const [isThorough, setThorough] = useState(false);
  const isWorkdir = status?.kind === 'workdir';
  const sizes = useCall('sizes', {}, reloads);
  const storage = useCall('storage', {}, reloads);
  const health = useCall('health', { isThorough }, reloads);
  // This call reads every table, so it waits for a quick one.
  const space = useCall('space', isWorkdir && storage.value ? {} : null, reloads);
  const isBusy = [sizes, storage, health, space].some(({ isLoading }) => isLoading);
  return (
    <>
      <OverviewHead {...{ menu, isBusy, reload }} pageUrl={storage.value?.cluster?.pageUrl} />
      <div class="overview">
        <Tiles
          sizes={sizes.value}
          storage={storage.value}
          space={space.value}
          backups={health.value?.backups}
          isWorkdir={isWorkdir}
        />
        <Card
          title="Findings"
          note={health.value?.overview}
          loaded={health}
          waiting={isThorough ? 'Checking every row' : 'Running the doctor'}
          isWide
        >
          {(value) => (
            <Findings health={value} onThorough={isWorkdir && !isThorough ? () => setThorough(true) : undefined} />
          )}
        </Card>
        <Card
          title="Space by collection"
          note="Estimates of keys and values, before compression"
          loaded={sizes}
          waiting="Estimating"
          isWide
        >
          {(value) => <PlaceSizes sizes={value} />}
        </Card>
        {isWorkdir ? (
          <Card
            title="Space on disk"
            loaded={storage.value ? space : { ...storage, value: undefined }}
            waiting="Reading the tables"
          >
            {(value) => <DiskUse space={value} />}
          </Card>
        ) : (
          <Card title="Stores" loaded={storage} waiting="Querying the stores">
            {(value) => <Stores cluster={value.cluster} />}
          </Card>
        )}
        <Card
          title="Levels"
          note={
            isWorkdir ? 'Tables with their values in the value log' : 'The sums over all stores, with the value log'
          }
          loaded={storage}
          waiting="Reading the levels"
        >
          {({ levels }) => <Levels levels={levels} />}
        </Card>
      </div>
    </>
  );
}

function OverviewHead(props: {
  readonly menu: JSX.Element;
  readonly isBusy: boolean;
  readonly pageUrl: string | undefined;
  readonly reload: () => void;
}): JSX.Element {
  const { menu, isBusy, pageUrl, reload } = props;
  return (
    <header class="page-head">
      <span class="only-narrow">{menu}</span>
      <h1>Overview</h1>
      {isBusy && <span class="spinner" />}
      <div class="actions">
        {pageUrl?.match(/^https?:\/\//) && (
          <a class="button" href={pageUrl} target="_blank" rel="noreferrer">
            <Icon name="external" /> Cluster page
          </a>
        )}
        <Button label="Reload" icon="refresh" look="icon" onClick={reload} />
      </div>
    </header>
  );
}

function Tiles(props: {
  readonly sizes: readonly PlaceSize[] | undefined;
  readonly storage: Storage | undefined;
  readonly space: Space | undefined;
  readonly backups: Health['backups'];
  readonly isWorkdir: boolean;
}): JSX.Element {
  const { sizes, storage, space, backups } = props;
  const texts = backups && backupTexts(backups.last_full_age_ms, backups.log_lag_ms);
  const rows = sizes?.reduce((sum, one) => sum + one.rows, 0);
  const free = storage?.freeBytes ?? undefined;
  const tiles: (readonly [string, string | undefined])[] = [
    ['Rows, estimated', rows === undefined ? undefined : countText(Number(rows.toPrecision(3)))],
    ['Collections', sizes && countText(sizes.filter(({ place }) => (place?.path.length ?? 0) > 0).length)],
    props.isWorkdir
      ? ['On disk', space && bytesText(space.total_bytes)]
      : ['Stores', storage?.cluster && countText(storage.cluster.stores.length)],
    props.isWorkdir
      ? ['Free', free === undefined ? undefined : bytesText(free)]
      : ['Regions', storage?.cluster && countText(storage.cluster.regions)],
    ['Last full backup', texts?.full],
    ['Change log', texts?.log],
  ];
  return (
    <dl class="tiles">
      {tiles.map(([name, text = '–']) => (
        <div>
          <dt>{name}</dt>
          <dd>{text}</dd>
        </div>
      ))}
    </dl>
  );
}

export function Card<T>(props: {
  readonly title: string;
  readonly note?: string | undefined;
  readonly loaded: Loaded<T>;
  readonly waiting: string;
  readonly isWide?: boolean;
  readonly children: (value: T) => ComponentChildren;
}): JSX.Element {
  const { value, problem } = props.loaded;
  return (
    <section class={`card ${props.isWide ? 'is-wide' : ''}`} aria-label={props.title}>
      <header>
        <h2>{props.title}</h2>
        <p class="soft">{props.note}</p>
      </header>
      {problem && <ProblemNotice problem={problem} tone={problem.code === 'NOKV_DENIED' ? 'info' : 'error'} />}
      {!problem && value !== undefined && props.children(value)}
      {!problem && value === undefined && (
        <p class="progress" role="status">
          <span class="spinner" /> {props.waiting}…
        </p>
      )}
    </section>
  );
}

const TONES = { error: 'error', warning: 'warning', note: 'info' } as const;

function Findings({
  health,
  onThorough,
}: {
  readonly health: Health;
  readonly onThorough: (() => void) | undefined;
}): JSX.Element {
  return (
    <div class="findings">
      {health.findings.length === 0 && <Notice tone="good" title="The doctor has found nothing wrong" />}
      {typeof health.backups?.notice === 'string' && <Notice tone="warning">{health.backups.notice}</Notice>}
      {health.findings.map(({ severity, summary, evidence, advice, commands }) => (
        <Notice tone={TONES[severity]} title={summary}>
          <ul>
            {evidence.map((line) => (
              <li>{line}</li>
            ))}
          </ul>
          <p>{advice}</p>
          {commands.map((command) => (
            <pre>{command}</pre>
          ))}
        </Notice>
      ))}
      {onThorough && (
        <p class="soft">
          This quick check has not read the rows. <Button label="Check every row" look="link" onClick={onThorough} />
        </p>
      )}
    </div>
  );
}
