// The dead letters of a topic that have not been sent back, and their redrive: a dry run first, then the change.
import { html, useEffect, useRef, useState } from './preact.js';
import { api, query, readLines, send, usePolled, useTopicRights } from './api.js';
import { Badge, Dialog, Empty, Field, Loaded, Refused, Table, TopicHead, go, link, options, refine, useAction, useForm } from './parts.js';
import { SettleDeadLetters, describeShortfall, planSettling } from './queue_actions.js';
import { PartPreview } from './record_view.js';
import { NONE, ago, count, plural } from './text.js';

/** @typedef {{topic?: string, share_group?: string, where?: string, reason?: string}} Choice  Where the dead letters came from, and which of them count. */

const SKIPPED = { duplicate: 'duplicate', missing: 'original is gone' };
const DOUBT = { stop: 'Stop', send: 'Send it, perhaps twice', skip: 'Skip it' };
const STEP_SECONDS = 2; // of one request under a rate limit, so that Stop acts soon
const STEP_RECORDS = 10_000;

/** @type {(name: string) => {title: string, cell: (row: Api['DeadLetter']) => unknown, [option: string]: unknown}[]} */
const columns = (name) => [
  { title: 'Record', cell: (row) => html`<a href=${link(['topics', name, 'records', row.partition, row.offset])}>${row.partition}/${row.offset}</a>` },
  { title: 'Given up', less: 1, cell: (row) => (row.time_ms == null ? NONE : ago(row.time_ms)) },
  { title: 'Group', notInQueue: true, wide: true, less: 2, cell: (row) => row.share_group },
  { title: 'Original', notInQueue: true, less: 1, cell: (row) => `${row.original_partition}/${row.original_offset}` },
  { title: 'Deliveries', number: true, less: 1, cell: (row) => count(row.deliveries) },
  { title: 'Reason', wide: true, cell: (row) => (row.worker_reason ? html`<div class="lines">${row.worker_reason}</div><small>${row.reason}</small>` : row.reason) },
  { title: 'Key', wide: true, less: 2, cell: (row) => (row.record ? html`<${PartPreview} part=${row.record.key} />` : NONE) },
  { title: 'Value', wide: true, cell: (row) => (row.state === 'ready' ? html`<${PartPreview} part=${row.record?.value} />` : html`<${Badge} kind="warn">${SKIPPED[row.state]}<//>`) },
];

/** Returns the topics that the newest dead letters came from, or null while they are read.
 * @param {string} name
 * @param {string} [group]
 * @returns {string[] | null} */
function useSources(name, group) {
  const [sources, setSources] = useState(null);
  useEffect(() => {
    const control = new AbortController();
    const found = new Set();
    /** @param {{record?: Api['Record']}} line */
    const take = ({ record }) => found.add(record?.headers.findLast((header) => header.name === '__dlq.errors.topic')?.value?.text);
    const end = () => control.signal.aborted || setSources([...found].filter(Boolean)); // after a failure the user can still type a name
    readLines(api`topics/${name}/records` + query({ limit: 100, max_bytes: 256, header: group && `__dlq.errors.group:${group}` }), control.signal, take).then(end, end);
    return () => control.abort();
  }, [name, group]);
  return sources;
}

/** @param {{plan: Api['Redriven'], skipsMissing: boolean}} props */
const Plan = ({ plan, skipsMissing }) => html`
  <p role="status"><b>${plural(plan.sent, 'record')} will be sent back.</b>${plan.more && ' More are left after that.'}</p>
  ${plan.missing > 0 && !skipsMissing && html`<p class="note">The original of ${plural(plan.missing, 'dead letter')} is gone. The redrive stops at the first of them, unless you skip them.</p>`}`;

/** @param {{name: string, choice: Choice, onClose: () => void}} props */
function Redrive({ name, choice, onClose }) {
  const [form, bind, change] = useForm({ count: '', rate: '', skip_missing: false, in_doubt: 'stop' });
  const [plan, setPlan] = useState(null);
  const [sent, setSent] = useState(null);
  const [shortfall, setShortfall] = useState('');
  const stops = useRef(false);
  useEffect(() => () => (stops.current = true), []);
  const body = { ...choice, ...form, count: Number(form.count) || null, rate: Number(form.rate) || null };
  /** @type {(more: object, kind: string) => Promise<Api['Redriven']>} */
  const post = (more, kind) => send('POST', api`topics/${name}/redrive`, { ...body, ...more }, kind);
  const preview = async () => {
    setPlan(null);
    setSent(null);
    setShortfall('');
    setPlan({ form, ...(await post({ dry_run: true }, 'preview')) });
  };
  const sendPlanned = async () => {
    let total = sent ?? 0;
    stops.current = false;
    setSent(total);
    do {
      const began = performance.now();
      const result = await post({ plan: plan.plan, count: body.rate ? body.rate * STEP_SECONDS : STEP_RECORDS }, 'repeatable');
      total += result.sent;
      setSent(total);
      if (!result.more) return setShortfall(describeShortfall(plan.sent, total));
      if (body.rate) await new Promise((resolve) => { setTimeout(resolve, began + (result.sent * 1000) / body.rate - performance.now()); });
    } while (!stops.current);
  };
  // After a lost response the plan stays, so that a second attempt finishes it and does no more.
  const execute = () => sendPlanned().then(() => setPlan(null), async (problem) => {
    if (!problem.isUnknown) setPlan(null);
    if (problem.field === 'plan') await preview();
    throw problem;
  });
  const isPlanned = plan?.form === form;
  const action = useAction(isPlanned ? execute : preview);
  const isSending = action.runs && sent != null;
  /** @param {Event} event */
  const submit = (event) => {
    event.preventDefault();
    action.run();
  };
  return html`<${Dialog} title="Redrive" onClose=${onClose}>
    <form onSubmit=${submit}>
      <p>This sends ${choice.share_group ? html`the dead letters of <b>${choice.share_group}</b>` : 'all dead letters'}${(choice.where || choice.reason) && ' that match the filter'} back to <b>${choice.topic}</b>. Every group that reads that topic gets them again.</p>
      <${Field} label="Records at most"><input type="number" min="1" placeholder="all" ...${bind('count')} /><//>
      <${Field} label="Records per second"><input type="number" min="1" placeholder="no limit" ...${bind('rate')} /><//>
      <label class="check"><input type="checkbox" checked=${form.skip_missing} onChange=${() => change({ skip_missing: !form.skip_missing })} /> Skip dead letters whose original is gone</label>
      ${(action.problem?.field === 'in_doubt' || form.in_doubt !== 'stop') && html`<${Field} label="The batch in doubt"><select ...${bind('in_doubt')}>${options(DOUBT)}</select><//>`}
      ${isPlanned && sent == null && html`<${Plan} plan=${plan} skipsMissing=${form.skip_missing} />`}
      ${sent != null && (sent > 0 || !action.problem) && html`<p role="status"><b>${plural(sent, 'record')} sent back${isSending ? ' so far…' : '.'}</b>${shortfall}</p>`}
      <${Refused} problem=${action.problem} />
      <div class="buttons">
        <button type="button" onClick=${isSending ? () => (stops.current = true) : onClose}>${isSending ? 'Stop' : sent == null ? 'Cancel' : 'Done'}</button>
        <button class=${isPlanned ? 'danger' : 'main'} disabled=${action.busy || (isPlanned && plan.sent + plan.missing === 0)}>${isPlanned ? 'Send back' : 'Preview'}</button>
      </div>
    </form>
  <//>`;
}

/** @param {Api['DeadLetter']} row */
const positionOf = (row) => `${row.partition}:${row.offset}`;

/** @param {{onFilter: (filter: Choice) => void}} props */
function LetterFilter({ onFilter }) {
  const [form, bind] = useForm({ reason: '', where: '' });
  /** @param {Event} event */
  const submit = (event) => {
    event.preventDefault();
    onFilter(Object.fromEntries(Object.entries(form).filter(([, text]) => text.trim())));
  };
  return html`<form class="search" onSubmit=${submit}><div class="tools">
    <${Field} label="Reason contains"><input ...${bind('reason')} /><//>
    <${Field} label="Condition"><input placeholder="total > 100" ...${bind('where')} /><//>
    <button>Filter</button>
  </div></form>`;
}

/** The list is also read again when `total` changes.
 * @param {{name: string, choice: Choice, isQueue?: boolean, total?: number}} props */
export function Unsent({ name, choice: source, isQueue, total }) {
  const [filter, setFilter] = useState({});
  const isFiltered = Object.keys(filter).length > 0;
  const choice = { ...source, ...filter };
  const may = useTopicRights(choice.topic);
  const [after, setAfter] = useState(null);
  const polled = usePolled(api`topics/${name}/dead-letters` + query({ ...choice, after }));
  const [dialog, setDialog] = useState(null);
  const [outcome, setOutcome] = useState(null);
  const [ticked, setChosen] = useState([]);
  /** @type {string[]} */
  const chosen = (polled.data?.dead_letters ?? []).map(positionOf).filter((/** @type {string} */ at) => ticked.includes(at));
  const mayChoose = isQueue && may('WRITE');
  const close = () => setDialog(null);
  /** @param {string} text */
  const done = (text) => {
    setChosen([]);
    setOutcome(text);
    close();
  };
  const open = useAction(async (/** @type {'redrive' | 'discard'} */ verb) => {
    setOutcome(null);
    if (verb === 'redrive' && chosen.length === 0) return setDialog({});
    const settling = await planSettling(String(choice.topic), verb, chosen.length > 0 ? { positions: chosen } : isFiltered ? filter : { all: true });
    if (settling.count > 0) return setDialog({ settling });
    await polled.load();
    return done(`There is nothing to ${verb}: these dead letters were already sent back or discarded, or their jobs are gone.`);
  });
  /** @param {string | null} position */
  const turn = (position) => {
    setChosen([]);
    setAfter(position);
  };
  /** @param {Choice} next */
  const refilter = (next) => {
    turn(null);
    setFilter(next);
  };
  /** @param {Api['DeadLetter']} row */
  const checkbox = (row) => {
    const at = positionOf(row);
    const toggle = () => setChosen(chosen.includes(at) ? chosen.filter((/** @type {string} */ other) => other !== at) : [...chosen, at]);
    return row.state !== 'duplicate' && html`<input type="checkbox" aria-label=${`Choose ${at}`} checked=${chosen.includes(at)} onChange=${toggle} />`;
  };
  const shown = [...(mayChoose ? [{ title: 'Choose', buttons: true, cell: checkbox }] : []), ...columns(name).filter((column) => !(isQueue && column.notInQueue))];
  useEffect(() => void polled.load(), [total]);
  /** @param {Api['DeadLetters']} list */
  const show = ({ dead_letters: rows, more, untested }) => html`
    ${Boolean(untested) && html`<p class="note">The condition leaves out ${plural(Number(untested), 'dead letter')} that it cannot test, for example because a value is not JSON.</p>`}
    <div class="pages">
      <span role="status">${more && 'More than '}${plural(rows.length, `${after ? 'further ' : ''}${isFiltered ? 'matching ' : ''}dead letter`)} not sent back</span>
      ${after && html`<button type="button" onClick=${() => turn(null)}>First page</button>`}
      ${more && rows.length > 0 && html`<button type="button" onClick=${() => turn(positionOf(rows[rows.length - 1]))}>Next page</button>`}
      ${rows.length > 0 && mayChoose && html`<button type="button" disabled=${open.busy} onClick=${() => open.run('discard')}>${chosen.length > 0 ? 'Discard chosen…' : isFiltered ? 'Discard matching…' : 'Discard all…'}</button>`}
      ${rows.length > 0 && may('WRITE') && html`<button type="button" class="main" disabled=${open.busy} onClick=${() => open.run('redrive')}>${chosen.length > 0 ? 'Redrive chosen…' : isFiltered ? 'Redrive matching…' : 'Redrive…'}</button>`}
    </div>
    ${rows.length > 0 && html`<${Table} caption="Dead letters" columns=${shown} rows=${rows} id=${positionOf} />`}`;
  return html`
    ${(isFiltered || after || polled.data?.dead_letters.length > 0) && html`<${LetterFilter} onFilter=${refilter} />`}
    <${Refused} problem=${open.problem} />
    ${outcome && html`<p class="note" role="status">${outcome}</p>`}
    <${Loaded} from=${polled}>${show}<//>
    ${dialog && (dialog.settling
      ? html`<${SettleDeadLetters} queue=${choice.topic} first=${dialog.settling} onDone=${done} onClose=${close} />`
      : html`<${Redrive} name=${name} choice=${choice} onClose=${close} />`)}`;
}

/** @param {{choice: Choice, sources: string[], onChoose: (choice: Choice) => void}} props */
function Chooser({ choice, sources, onChoose }) {
  const [form, bind] = useForm({ topic: choice.topic ?? '', share_group: choice.share_group ?? '' });
  /** @param {Event} event */
  const submit = (event) => {
    event.preventDefault();
    onChoose(form);
  };
  return html`<form class="search" onSubmit=${submit}><div class="tools">
    <${Field} label="From topic"><input required list="sources" ...${bind('topic')} /><//>
    <datalist id="sources">${sources.map((source) => html`<option value=${source} />`)}</datalist>
    <${Field} label="Share group"><input placeholder="all" ...${bind('share_group')} /><//>
    <button>Show</button>
  </div></form>`;
}

/** @param {{names: string[], values: Choice}} props */
export function DeadLetters({ names: [name], values: { topic, share_group } }) {
  const choice = { topic, share_group };
  const sources = useSources(name, topic ? undefined : share_group);
  const [attempt, setAttempt] = useState(0);
  useEffect(() => {
    if (!topic && sources?.length) refine({ topic: sources[0] });
  }, [topic, sources]);
  /** @param {Choice} chosen */
  const choose = (chosen) => (query(chosen) === query(choice) ? setAttempt(attempt + 1) : go(link(['topics', name, 'dead-letters'], chosen)));
  return html`
    <${TopicHead} topic=${name} tab="Dead letters" />
    <${Chooser} key=${query(choice)} choice=${choice} sources=${sources ?? []} onChoose=${choose} />
    ${topic && html`<${Unsent} key=${`${attempt} ${query(choice)}`} name=${name} choice=${choice} />`}
    ${!topic && sources?.length === 0 && html`<${Empty}>Name the topic that the dead letters came from.<//>`}
  `;
}
