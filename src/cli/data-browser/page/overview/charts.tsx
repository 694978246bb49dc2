/** The charts of the overview. Each is a table whose bars repeat its numbers. */

import type { JSX } from 'preact';
import { bytesText, countText } from '../../../../cluster/pd/ui/format.js';
import type { Level, PlaceSize, Space, Storage } from '../../shared/messages.js';
import { useMore } from '../panel/value-view.js';
import { hashOf, placeName, viewOf } from '../view.js';

const PLACES_STEP = 12;
/** Smaller savings are not worth a command. */
const RECLAIMABLE_BYTES_MIN = 1024 * 1024;

/** Draws `parts` side by side, as shares of `whole`. */
export function Bar({ parts, whole }: { readonly parts: readonly number[]; readonly whole: number }): JSX.Element {
  return (
    <td class="bar" aria-hidden="true">
      <div>
        {parts.map(
          (part, at) => part > 0 && <span class={`part-${at}`} style={{ width: `${(100 * part) / whole}%` }} />,
        )}
      </div>
    </td>
  );
}

const largest = (sizes: readonly number[]): number => sizes.reduce((a, b) => Math.max(a, b), 1);

export function PlaceSizes({ sizes }: { readonly sizes: readonly PlaceSize[] }): JSX.Element {
  const [shown, more] = useMore(sizes.length, PLACES_STEP, 'collections');
  const whole = largest(sizes.map(({ rowBytes, indexBytes }) => rowBytes + indexBytes));
  if (sizes.length === 0) return <p class="soft">There are no rows yet.</p>;
  return (
    <>
      <table class="chart">
        <thead>
          <tr>
            <th>Collection</th>
            <td />
            <th class="numeric">Rows</th>
            <th class="numeric">
              <span class="swatch part-0" />
              Data
            </th>
            <th class="numeric">
              <span class="swatch part-1" />
              Indexes
            </th>
          </tr>
        </thead>
        <tbody>
          {sizes.slice(0, shown).map(({ place, rows, rowBytes, indexBytes }) => (
            <tr>
              <th>{place ? <a href={hashOf(viewOf(place))}>{placeName(place)}</a> : 'Elements of Redis keys'}</th>
              <Bar parts={[rowBytes, indexBytes]} whole={whole} />
              <td class="numeric">{place ? countText(rows) : '–'}</td>
              <td class="numeric">{bytesText(rowBytes)}</td>
              <td class="numeric">{indexBytes === 0 ? '–' : bytesText(indexBytes)}</td>
            </tr>
          ))}
        </tbody>
      </table>
      {more}
    </>
  );
}

export function DiskUse({ space }: { readonly space: Space }): JSX.Element {
  const used = space.categories.filter(({ bytes }) => bytes > 0).toSorted((a, b) => b.bytes - a.bytes);
  const actions = space.actions.filter(
    ({ action, returns_bytes: bytes }) => action !== 'open' && bytes >= RECLAIMABLE_BYTES_MIN,
  );
  return (
    <>
      <table class="chart">
        <tbody>
          {used.map(({ category, bytes, note }) => (
            <tr title={note}>
              <th>
                {category
                  .replaceAll('_', ' ')
                  .replace(/^wal\b/, 'WAL')
                  .replace(/^./, (first) => first.toUpperCase())}
              </th>
              <Bar parts={[bytes]} whole={largest(used.map((one) => one.bytes))} />
              <td class="numeric">{bytesText(bytes)}</td>
            </tr>
          ))}
        </tbody>
      </table>
      {actions.map(({ action, returns_bytes: bytes, note }) => (
        <p class="soft">
          <code>nokv {action}</code> would free {bytesText(bytes)} ({note}).
        </p>
      ))}
    </>
  );
}

export function Levels({ levels }: { readonly levels: readonly Level[] }): JSX.Element {
  if (levels.every(({ tables }) => tables === 0)) {
    return (
      <p class="soft">There are no tables yet. All rows are in memory and in the log, until they fill a memtable.</p>
    );
  }
  return (
    <table class="chart">
      <tbody>
        {levels.map(({ level, tables, bytes }) => (
          <tr class={tables === 0 ? 'soft' : ''}>
            <th>L{level}</th>
            <Bar parts={[bytes]} whole={largest(levels.map((one) => one.bytes))} />
            <td class="numeric">{tables === 0 ? '' : `${countText(tables)} ${tables === 1 ? 'table' : 'tables'}`}</td>
            <td class="numeric">{tables === 0 ? '–' : bytesText(bytes)}</td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}

export function Stores({ cluster }: { readonly cluster: Storage['cluster'] }): JSX.Element {
  return (
    <>
      <table class="chart">
        <thead>
          <tr>
            <th>Store</th>
            <th>State</th>
            <th class="numeric">Regions</th>
            <th class="numeric">Leaders</th>
            <th class="numeric">Size</th>
          </tr>
        </thead>
        <tbody>
          {cluster?.stores.map(({ id, address, state, regions, leaders, bytes }) => (
            <tr>
              <th>
                {id} <span class="soft">{address}</span>
              </th>
              <td>
                <span class={`badge ${state === 'up' ? 'good' : 'warning'}`}>{state}</span>
              </td>
              <td class="numeric">{countText(regions)}</td>
              <td class="numeric">{countText(leaders)}</td>
              <td class="numeric">{bytes === 0 ? '–' : bytesText(bytes)}</td>
            </tr>
          ))}
        </tbody>
      </table>
      {cluster?.pageUrl === undefined && (
        <p class="soft">
          For regions and traffic, start PD with <code>--http</code>. It then serves the cluster page.
        </p>
      )}
    </>
  );
}
