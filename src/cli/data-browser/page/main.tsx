/** The entry point of the data browser's page. */

import { render } from 'preact';
import { adoptLink, hasLinkSecret } from './api.js';
import { App } from './app.js';

// Pasting a new link into this tab changes only the fragment, which does not load the page again. The view listens
// to this event too, and would replace the fragment before the page has taken the token from it.
addEventListener('popstate', (event) => {
  if (!hasLinkSecret()) return;
  event.stopImmediatePropagation();
  location.reload();
});

void adoptLink().then(() => render(<App />, document.getElementById('app') as HTMLElement));
