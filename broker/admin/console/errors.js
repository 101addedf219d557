// The errors that clients have received, from the metrics.
import { html, useEffect, useState } from './preact.js';
import { Empty, Heading, Loaded, Table } from './parts.js';
import { count } from './text.js';

const COLUMNS = [
  { title: 'Error', wide: true, cell: (e) => e.error },
  { title: 'Request', cell: (e) => e.api },
  { title: 'Caused by', less: 2, cell: (e) => e.class },
  { title: 'Responses', number: true, cell: (e) => count(e.count) },
];

async function readErrors() {
  const response = await fetch('metrics');
  if (!response.ok) throw new Error(`The metrics cannot be read (HTTP status ${response.status}).`);
  return [...(await response.text()).matchAll(/^penstock_request_errors_total\{(.*)\} (\d+)$/gm)]
    .map(([, labels, value]) => ({ ...Object.fromEntries([...labels.matchAll(/(\w+)="([^"]*)"/g)].map((match) => match.slice(1))), count: Number(value) }))
    .filter((row) => row.count > 0)
    .sort((a, b) => b.count - a.count);
}

export function Errors() {
  const [state, setState] = useState({});
  const load = () => readErrors().then((data) => setState({ data }), (problem) => setState({ problem }));
  useEffect(() => void load(), []);
  return html`
    <${Heading} path=${[['Overview', '#/']]} actions=${html`<button type="button" onClick=${load}>Refresh</button>`}>Errors since the start<//>
    <${Loaded} from=${{ ...state, load }}>${(rows) =>
      rows.length > 0
        ? html`<${Table} caption="Errors" columns=${COLUMNS} rows=${rows} id=${(e) => `${e.api} ${e.error}`} />`
        : html`<${Empty}>This broker has returned no errors since it started.<//>`}<//>
  `;
}
