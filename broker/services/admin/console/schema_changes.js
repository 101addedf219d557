// The dialogs that set a compatibility level and delete schemas.
import { html } from './preact.js';
import { api, send, usePolled } from './api.js';
import { Confirm, Field, FormDialog, options, useForm } from './parts.js';

/** @typedef {{onDone: () => void, onClose: () => void}} Closing */

/** @type {Record<string, string>} */
const LEVELS = {
  BACKWARD: 'A new version must read the data of the last one.',
  BACKWARD_TRANSITIVE: 'A new version must read the data of all earlier ones.',
  FORWARD: 'The last version must read the data of a new one.',
  FORWARD_TRANSITIVE: 'All earlier versions must read the data of a new one.',
  FULL: "A new version and the last one must read each other's data.",
  FULL_TRANSITIVE: "A new version and all earlier ones must read each other's data.",
  NONE: 'Any change is accepted, even one that breaks consumers.',
};

/** Without a subject, it sets the registry's default.
 * @param {Closing & {subject?: string}} props */
export function SetCompatibility({ subject, onDone, onClose }) {
  const path = subject ? api`registry/config/${subject}` : 'registry/config';
  const { data, problem } = usePolled(path, false);
  const current = data?.compatibilityLevel ?? '';
  const [{ level = current }, bind] = useForm({});
  const act = async () => {
    await (level ? send('PUT', path, { compatibility: level }) : send('DELETE', path));
    onDone();
  };
  return html`<${FormDialog} title=${subject ? 'Compatibility' : 'Default compatibility'} button="Save" disabled=${level === current || !(data || problem)} act=${act} onClose=${onClose}>
    <${Field} label="Level" hint=${LEVELS[level] ?? "The subject follows the registry's settings, and has none of its own."}><select ...${bind('level')} value=${level}>
      ${subject && html`<option value="">The registry's default</option>`}${Object.keys(LEVELS).map((name) => html`<option>${name}</option>`)}
    </select><//>
  <//>`;
}

/** @param {Closing & {subject: string, version: number}} props */
export function DeleteSchema({ subject, version, onDone, onClose }) {
  const [form, bind] = useForm({ scope: 'version' });
  const act = async () => {
    await send('DELETE', form.scope === 'all' ? api`registry/subjects/${subject}` : api`registry/subjects/${subject}/versions/${version}`);
    onDone();
  };
  return html`<${Confirm} title="Delete schema" button="Delete" word=${subject} act=${act} onClose=${onClose}>
    <${Field} label="Versions"><select ...${bind('scope')}>${options({ version: `Only version ${version}`, all: 'All versions' })}</select><//>
    <p>Producers no longer find a deleted version. Its ID stays valid, so existing records can still be read.</p>
  <//>`;
}
