/**
 * Downloads the matches of a query. The browser saves the file itself, and the page shows the progress and any error.
 */

import type { JSX } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { countText } from '../../../../cluster/pd/ui/format.js';
import type { DownloadEvent, Query } from '../../shared/messages.js';
import { problemIn, stream } from '../api.js';
import { Button, Notice, ProblemNotice } from '../controls.js';

interface Download {
  readonly state: DownloadEvent | undefined;
  /** Undefined while a download is running. */
  readonly start: (() => void) | undefined;
  /** Cancels a running download, and removes the notice. */
  readonly dismiss: () => void;
}

export function useDownload(query: Query): Download {
  const [state, setState] = useState<DownloadEvent>();
  const cancel = useRef(new AbortController());
  const run = async ({ signal }: AbortController): Promise<void> => {
    setState({ rows: 0 });
    try {
      for await (const event of stream('download', { query }, signal)) {
        if (event.ticket === undefined) {
          setState(event);
        } else {
          Object.assign(document.createElement('a'), {
            href: `/download/${event.ticket}`,
            download: '',
          }).click();
        }
      }
    } catch (error) {
      if (!signal.aborted) setState({ problem: problemIn(error) });
    }
  };
  const isRunning = state !== undefined && state.isDone !== true && state.problem === undefined;
  // The notice of a finished download describes the query that it had.
  useEffect(() => {
    if (!isRunning) setState(undefined);
  }, [JSON.stringify(query)]);
  return {
    state,
    start: isRunning ? undefined : () => void run((cancel.current = new AbortController())),
    dismiss: () => {
      cancel.current.abort();
      setState(undefined);
    },
  };
}

export function DownloadNotice({ download }: { readonly download: Download }): JSX.Element | null {
  const { state, start, dismiss } = download;
  if (state === undefined) return null;
  const button = <Button label={start ? 'Dismiss' : 'Cancel the download'} look="link" onClick={dismiss} />;
  if (state.problem !== undefined) {
    const problem = {
      ...state.problem,
      message: `The download has failed. ${state.problem.message}`,
    };
    return <ProblemNotice problem={problem}>{button}</ProblemNotice>;
  }
  const rows = `${countText(state.rows ?? 0)} ${state.rows === 1 ? 'row' : 'rows'}`;
  return (
    <Notice tone={start ? 'good' : 'info'}>
      {start ? `Downloaded ${rows} as JSON Lines.` : `Downloading: ${rows} so far.`} {button}
    </Notice>
  );
}
