// The open key. Unsaved text is kept, even while another key is open.
import {act, copyCurl, propose, sendAsUser} from './actions.js';
import {binary, brief, fromBinary, keyOf, percent, shown} from './bytes.js';
import {$, $button, $field, fill, flash, onRender, render, write} from './dom.js';
import {Feed, refreshAll} from './feed.js';
import {joined, plural, size, time, whole} from './format.js';
import {formsOf} from './forms.js';
import {listKeys, node, obstacle} from './node.js';
import {Failure, pathOf} from './requests.js';
import {askForToken} from './token.js';

/**
 * @typedef {import('./bytes.js').Value} Value
 *
 * @typedef {object} Stored A key as the node has it.
 * @property {number} index Its ETag; 0 if there is no such key.
 * @property {Value} value
 * @property {number} bytes The size of the value.
 * @property {number} version
 * @property {number} ttl 0 if the key does not expire.
 * @property {boolean} pin
 *
 * @typedef {{text: string, ttl: string, value: Value}} Submission
 *
 * @typedef {object} Edit What the editor holds for a key.
 * @property {string} key
 * @property {number} base The ETag of the value that the text is based on.
 * @property {ReturnType<typeof formsOf>} forms
 * @property {string} form
 * @property {string} text
 * @property {string} ttl
 * @property {Submission} [sent] The last save, until it is known to have taken effect.
 * @property {{index: number, text: string}} [theirs] What another client has written meanwhile.
 */

let openKey = '';
/** @type {Edit | undefined} */
let edit;
/** The edits that are not saved, by key. @type {Map<string, Edit>} */
export const drafts = new Map();

/** @param {string} key @param {AbortSignal} [signal] @returns {Promise<Stored>} */
async function readKey(key, signal) {
  /** @type {Page<FullItem>} */
  const {items} = key ? await listKeys(`limit=1&prefix=${percent(key)}`, signal) : {items: []};
  const item = items.find((each) => keyOf(each) === key);
  const {change_index = 0, version = 0, ttl = 0, pin = false, value_base64 = ''} = item ?? {};
  const value = item?.value ?? fromBinary(atob(value_base64));
  return {index: change_index, value, bytes: new Blob([value]).size, version, ttl, pin};
}

/** @type {Feed<Stored>} */
const stored = new Feed({
  read: (signal) => readKey(openKey, signal),
  onValue: reconcile,
  doubt: obstacle,
});

/** Returns whether another key is open now. @param {string} key Empty closes the editor. */
export function openEditor(key) {
  if (key === openKey) return false;
  [openKey, edit] = [key, drafts.get(key)];
  write('name', shown(key));
  write('refused', '');
  stored.reset();
  return true;
}

/** Shows a new value, or offers it beside the user's unsaved text. @param {Stored} now */
function reconcile({index, value}) {
  // The response to a save may be lost or late.
  if (edit?.sent && index && index !== edit.base && binary(value) === binary(edit.sent.value)) {
    noteSaved(edit, edit.sent, index);
    if (!drafts.has(openKey)) write('refused', '');
  }
  if (edit?.base === index) {
    edit.theirs = undefined;
  } else if (!edit || !drafts.has(openKey)) {
    if (edit) flash($('name'));
    const forms = formsOf(value);
    const form = edit && edit.form in forms ? edit.form : Object.keys(forms)[0];
    edit = {key: openKey, base: index, forms, form, text: forms[form].text, ttl: ''};
  } else if (edit.theirs?.index !== index) {
    const forms = formsOf(value);
    edit.theirs = {index, text: (forms[edit.form] ?? forms.Hex).text};
  }
}

/**
 * What the user has typed since the save began stays a draft.
 * @param {Edit} mine
 * @param {Submission} sent
 * @param {number} index
 */
function noteSaved(mine, sent, index) {
  const forms = {...formsOf(sent.value), [mine.form]: mine.forms[mine.form]};
  Object.assign(mine, {base: index, forms, sent: undefined, theirs: undefined});
  if (mine.text === sent.text && !mine.ttl && drafts.get(mine.key) === mine) {
    drafts.delete(mine.key);
  }
}

/** Throws if the text does not fit its form. @param {Edit} mine @returns {Submission} */
const submissionOf = ({text, ttl, forms, form}) => ({text, ttl, value: forms[form].read(text)});

/** Whether the node itself can keep the key's deadline and pin. @param {Edit} mine */
const usesKeep = ({base, ttl}) =>
  base !== 0 && !ttl.trim() && (node.value?.status.cluster_version ?? 0) >= 5;

/**
 * Returns the request that saves a value, and keeps the key's pin. An empty field for the time to
 * live keeps the key's deadline too.
 * @param {Edit} mine
 * @param {Stored | null} now
 * @returns {import('./requests.js').Call}
 */
function saving(mine, now) {
  /** @type {Record<string, string>} */
  const headers = mine.base ? {'If-Match': `"${mine.base}"`} : {'If-None-Match': '*'};
  let ttl = 'keep';
  if (!usesKeep(mine)) {
    ttl = mine.ttl.trim() || String(now?.ttl ?? 0); // Without ttl=0, --default-ttl would apply.
    // By default, a conditional write with a short time to live would pin its key.
    headers['X-KV-Pin'] = String(now?.pin ?? false);
  }
  const path = `${pathOf(mine.key)}?ttl=${encodeURIComponent(ttl)}`;
  return {path, method: 'PUT', headers, body: submissionOf(mine).value, seconds: 15};
}

/** @param {Edit} mine */
async function save(mine) {
  const sent = submissionOf(mine);
  drafts.set(mine.key, mine);
  // The key is read again, because a touch changes the deadline or the pin, but not the ETag.
  const request = saving({...mine}, usesKeep(mine) ? null : await readKey(mine.key));
  mine.sent = sent;
  try {
    const {headers} = await sendAsUser(request);
    if (mine.ttl === sent.ttl) mine.ttl = '';
    noteSaved(mine, sent, Number(headers.get('X-Raft-Index')));
    flash($('name'));
  } catch (error) {
    // A proxy that repeats the request gets 412 for the value that it has just written.
    if (Failure.from(error).status === 412) await stored.refresh();
    if (mine.sent || drafts.get(mine.key) === mine) throw error;
  } finally {
    refreshAll();
  }
}

/** @param {string} id @param {string} verb @param {(mine: Edit) => Promise<void> | void} work */
function actOnKey(id, verb, work) {
  const [mine, name] = [edit, `${verb} ${brief(openKey)}`];
  if (mine) act({button: $(id), name, outlet: 'refused'}, () => work(mine));
}

$('saver').onsubmit = (event) => {
  event.preventDefault();
  actOnKey('save', 'Saving', save);
};
$('insist').onclick = () =>
  actOnKey('save', 'Saving', (mine) => {
    Object.assign(mine, {base: mine.theirs?.index ?? mine.base, theirs: undefined});
    return save(mine);
  });

$('value').oninput = $('ttl').oninput = () => {
  if (!edit) return;
  drafts.set(openKey, Object.assign(edit, {text: $field('value').value, ttl: $field('ttl').value}));
  render();
};

$('discard').onclick = $('take').onclick = () => {
  drafts.delete(openKey);
  edit = undefined;
  if (stored.value) reconcile(stored.value);
  write('refused', '');
  render();
};

const formChoices = [...$('forms').querySelectorAll('input')];
for (const choice of formChoices) {
  choice.onchange = () =>
    actOnKey('forms', 'Converting', (mine) => {
      const [forms, form] = [formsOf(submissionOf(mine).value), choice.value];
      if (!(form in forms)) throw new Error(`As ${form}, the value would lose its exact bytes.`);
      Object.assign(mine, {forms, form, text: forms[form].text});
    });
}

$('delete').onclick = () =>
  actOnKey('delete', 'Deleting', async ({key}) => {
    const headers = {'If-Match': `"${stored.value?.index}"`};
    const reply = await propose({
      name: 'Deleting the key',
      question: `Delete ${brief(key)}?`,
      verb: 'Delete it',
      consequence: () => (drafts.has(key) ? 'Your unsaved text stays in the editor.' : ''),
      request: () => ({path: pathOf(key), method: 'DELETE', headers}),
    });
    const draft = drafts.get(key);
    if (reply && draft) draft.base = 0;
  });

$('curl-read').onclick = () => copyCurl($('curl-read'), {path: pathOf(openKey)});
$('curl-watch').onclick = () =>
  copyCurl($('curl-watch'), {path: `/v1/watch?prefix=${percent(openKey)}`});
$('curl-save').onclick = () =>
  actOnKey('curl-save', 'Copying the command for', (mine) =>
    copyCurl($('curl-save'), saving(mine, stored.value)),
  );
$('unlock').onclick = () => askForToken(stored.failure);

window.onbeforeunload = (event) => {
  if (drafts.size) event.preventDefault();
};

/** @param {Stored} now */
function showFacts({index, bytes, version, ttl, pin}) {
  const history = `written ${plural(version, 'time')}, last at entry ${whole.format(index)}`;
  const absence = `There ${stored.isLive ? 'is no such key: saving adds it' : 'was no such key'}.`;
  write('about', index ? `A value of ${size(bytes)}, ${history}.` : absence);
  write('lives', joined(ttl && `Expires in ${time(ttl)}.`, pin && 'Pinned: it is never evicted.'));
  $field('ttl').placeholder = ttl ? 'unchanged' : 'no expiry';
}

onRender(() => {
  const {value: now, failure, isLive} = stored;
  $('one').hidden = !openKey;
  $('editor').hidden = !edit;
  $('unlock').hidden = !failure?.wantsToken;
  stored.mark('one', failure && !now ? `The key cannot be read. ${failure.message}` : stored.note);
  if (!edit) return;
  if (now) showFacts(now);
  $('about').hidden = $('lives').hidden = !now;
  for (const choice of formChoices) {
    choice.checked = choice.value === edit.form;
    choice.parentElement?.toggleAttribute('hidden', !(choice.value in edit.forms));
  }
  const isEdited = drafts.has(openKey);
  fill('value', edit.text);
  fill('ttl', edit.ttl);
  $('value').classList.toggle('edited', isEdited);

  const {theirs} = edit;
  $('theirs').hidden = !theirs;
  $('other').hidden = !theirs?.index;
  write('meanwhile', theirs?.index ? 'It was changed meanwhile, to:' : 'It was deleted meanwhile.');
  fill('other', theirs?.text ?? '');

  $('discard').hidden = !isEdited;
  $('delete').hidden = !now?.index;
  $button('save').disabled = !isLive || (!isEdited && edit.base !== 0);
  $button('insist').disabled = !isLive || $('save').ariaDisabled !== null;
  for (const id of ['take', 'delete', 'curl-save']) $button(id).disabled = !isLive;
});
