// A link that downloads a file from the JSON API.
import { html } from './preact.js';
import { saveFile, useDaemon } from './api.js';
import { Refused, useAction } from './parts.js';

/** A link cannot send the session's header, so in a session the page fetches the file itself.
 * @param {{path: string, children: unknown}} props */
export function Download({ path, children, ...attributes }) {
  const { has_session } = useDaemon();
  const saving = useAction(() => saveFile(path));
  const click = (/** @type {Event} */ event) => {
    if (!has_session) return;
    event.preventDefault();
    saving.run();
  };
  return html`<a href=${`api/v1/${path}`} download onClick=${click} ...${attributes}>${saving.runs ? 'Downloading…' : children}</a>
    ${saving.problem && html`<${Refused} problem=${saving.problem} />`}`;
}
