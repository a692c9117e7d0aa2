// The open key. Unsaved text is kept, even while another key is open.
import {act, copyCurl, propose, sendAsUser} from './actions.js';
import {brief, fromBinary, isSame, keyOf, nameOf, percent} from './bytes.js';
import {$, $button, $field, fill, flash, onRender, render, write} from './dom.js';
import {Feed, refreshAll} from './feed.js';
import {joined, plural, size, time, whole} from './format.js';
import {formsOf} from './forms.js';
import {listKeys, obstacle} from './node.js';
import {Failure, isDots, pathOf} from './requests.js';
import {clusterVersion, requestFor, saving} from './saving.js';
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
 * @typedef {{text: string, ttl: string, pin?: boolean, value: Value}} Submission
 *
 * @typedef {object} Edit What the editor holds for a key.
 * @property {string} key
 * @property {number} base The ETag of the value that the text is based on.
 * @property {Value} value That value.
 * @property {import('./saving.js').Lifetime} last As when the key was last seen to exist.
 * @property {ReturnType<typeof formsOf>} forms
 * @property {string} form
 * @property {string} text
 * @property {string} ttl
 * @property {boolean} [pin] Absent unless the user has changed it.
 * @property {boolean} [isShown] The user has asked for the text, although it is long.
 * @property {Submission} [sent] The last new value, until it is known to have taken effect.
 * @property {Theirs} [theirs] What another client has written meanwhile.
 *
 * @typedef {{index: number, value: Value, form: string, text: string}} Theirs
 */

const shownLengthMax = 100_000; // A browser needs seconds to lay out a much longer text.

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
  pauseMs: (tookMs) => Math.max(1000, 3 * tookMs),
  doubt: obstacle,
});

/** Returns whether another key is open now. @param {string} key Empty closes the editor. */
export function openEditor(key) {
  if (key === openKey) return false;
  [openKey, edit] = [key, drafts.get(key)];
  write('name', nameOf(key));
  write('refused', '');
  stored.reset();
  return true;
}

/**
 * Returns a value as text, in the wanted form or else in the most readable one.
 * @param {Value} value
 * @param {string} [wanted]
 */
function textOf(value, wanted = '') {
  const forms = formsOf(value);
  const form = wanted in forms ? wanted : Object.keys(forms)[0];
  return {value, forms, form, text: forms[form].text};
}

/** Shows a new value, or offers it beside the user's unsaved text. @param {Stored} now */
function reconcile({index, value, ttl, pin}) {
  // The response to a save may be lost or late.
  if (edit?.sent && index && index !== edit.base && isSame(value, edit.sent.value)) {
    noteSaved(edit, edit.sent, index);
    if (!drafts.has(openKey)) write('refused', '');
  }
  const last = index || !edit ? {ttl, pin} : {...edit.last, isGone: true};
  // A node that has healed may have another value under the same ETag.
  if (edit?.base === index && (!index || isSame(value, edit.value))) {
    edit.theirs = undefined;
  } else if (!edit || !drafts.has(openKey)) {
    if (edit) flash($('name'));
    const {form, isShown} = edit ?? {};
    edit = {key: openKey, base: index, last, ttl: '', isShown, ...textOf(value, form)};
  } else if (edit.theirs?.index !== index) {
    edit.theirs = {index, ...textOf(value, edit.form)};
  }
  edit.last = last;
}

/**
 * What the user has changed since the save began stays a draft.
 * @param {Edit} mine
 * @param {Submission} sent
 * @param {number} index
 */
function noteSaved(mine, sent, index) {
  const forms = {...formsOf(sent.value), [mine.form]: mine.forms[mine.form]};
  Object.assign(mine, {base: index, value: sent.value, forms, sent: undefined, theirs: undefined});
  const isAll = mine.text === sent.text && !mine.ttl && mine.pin === undefined;
  if (isAll && drafts.get(mine.key) === mine) drafts.delete(mine.key);
}

/** Throws if the text does not fit its form. @param {Edit} mine @returns {Submission} */
function submissionOf({text, ttl, pin, forms, form}) {
  return {text, ttl, pin, value: forms[form].read(text)};
}

/** @param {Edit} mine @returns {import('./saving.js').Changes} */
function changesOf(mine) {
  const {value, ttl, pin} = submissionOf(mine);
  const isNew = !mine.base || !isSame(value, mine.value);
  return {value: isNew ? value : undefined, ttl: ttl.trim(), pin};
}

/** @param {Edit} mine */
function isTextUnchanged(mine) {
  try {
    return changesOf(mine).value === undefined;
  } catch {
    return false;
  }
}

/** @param {Edit} mine */
async function save(mine) {
  const [{key, base}, sent, changes] = [mine, submissionOf(mine), changesOf(mine)];
  const isPut = changes.value !== undefined;
  if (!isPut && !changes.ttl && changes.pin === undefined) return discard();
  drafts.set(key, mine);
  // The key is read again, because a touch changes the deadline or the pin, but not the ETag.
  const now = await readKey(key);
  const request = saving(key, base, changes, now.index ? now : {...mine.last, isGone: true});
  if (isPut) mine.sent = sent;
  try {
    const {headers} = await sendAsUser(request);
    if (mine.ttl === sent.ttl) mine.ttl = '';
    if (mine.pin === sent.pin) mine.pin = undefined;
    // The key may expire before the page has read it again.
    const ttl = changes.ttl ? Number(headers.get('X-KV-TTL')) : mine.last.ttl;
    mine.last = {ttl, pin: sent.pin ?? mine.last.pin};
    noteSaved(mine, sent, isPut ? Number(headers.get('X-Raft-Index')) : base);
    flash($('name'));
  } catch (error) {
    // A proxy that repeats the request gets 412 for the value that it has just written.
    if (Failure.from(error).status === 412) await stored.refresh();
    if (mine.sent || drafts.get(key) === mine) throw error;
  } finally {
    refreshAll();
  }
}

function discard() {
  drafts.delete(openKey);
  // No key has this ETag, so the editor takes the stored value, and remembers the key's lifetime.
  if (edit) Object.assign(edit, {base: -1, sent: undefined});
  if (stored.value) reconcile(stored.value);
  else edit = undefined;
  write('refused', '');
  render();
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
    const {theirs} = mine;
    if (theirs) {
      // If the user has changed only the lifetime, the other client's value stays.
      const keepsValue = theirs.index && isTextUnchanged(mine);
      const values = keepsValue ? textOf(theirs.value, mine.form) : {value: theirs.value};
      Object.assign(mine, values, {base: theirs.index, theirs: undefined});
    }
    return save(mine);
  });

/** @param {Partial<Edit>} change */
function changeDraft(change) {
  if (edit) drafts.set(openKey, Object.assign(edit, change));
  render();
}

$('value').oninput = () => changeDraft({text: $field('value').value});
$('ttl').oninput = () => changeDraft({ttl: $field('ttl').value});
$('pin').oninput = () => {
  const {checked} = $field('pin');
  changeDraft({pin: checked === edit?.last.pin ? undefined : checked});
};
$('discard').onclick = $('take').onclick = discard;
$('show').onclick = () => {
  if (edit) edit.isShown = true;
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
    const cas = stored.value?.index;
    const reply = await propose({
      name: 'Deleting the key',
      question: `Delete ${brief(key)}?`,
      verb: 'Delete it',
      consequence: () => (drafts.has(key) ? 'Your unsaved text stays in the editor.' : ''),
      request: () => requestFor({op: 'delete', key, cas}),
      afterConflict: {
        question: `Delete ${brief(key)}, whatever its value is now?`,
        verb: 'Delete it anyway',
        request: () => requestFor({op: 'delete', key}),
      },
    });
    const draft = drafts.get(key);
    if (reply && draft) draft.base = 0;
  });

$('curl-read').onclick = () =>
  copyCurl($('curl-read'), {path: isDots(openKey) ? `/get?key=${openKey}` : pathOf(openKey)});
$('curl-watch').onclick = () =>
  copyCurl($('curl-watch'), {path: `/v1/watch?prefix=${percent(openKey)}`});
$('curl-save').onclick = () =>
  actOnKey('curl-save', 'Copying the command for', (mine) => {
    const changes = changesOf(mine);
    // If nothing is changed, the command shows how to write the value.
    if (!changes.ttl && changes.pin === undefined) changes.value ??= mine.value;
    copyCurl($('curl-save'), saving(mine.key, mine.base, changes, mine.last));
  });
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
}

/** @param {Edit} mine */
function showTexts(mine) {
  const {text, theirs, isShown} = mine;
  /** @param {string} each */
  const isWithheld = (each) => !isShown && each.length > shownLengthMax;
  // A text that the user has typed or pasted is in the field already.
  const hidesMine = isWithheld(text) && $field('value').value !== text;
  const hidesTheirs = isWithheld(theirs?.text ?? '');
  $('value').hidden = hidesMine;
  $('large').hidden = !hidesMine && !hidesTheirs;
  fill('value', hidesMine ? '' : text);
  $('theirs').hidden = !theirs;
  $('other').hidden = !theirs?.index || hidesTheirs;
  fill('other', hidesTheirs ? '' : (theirs?.text ?? ''));
  if (!theirs) return;
  const form = theirs.form === mine.form ? '' : ` (as ${theirs.form})`;
  const change = theirs.index ? `was changed meanwhile, to${form}:` : 'has expired or was deleted.';
  write('meanwhile', `It ${change}`);
  if (!theirs.index) write('insist', 'Add it again with my text');
  else write('insist', isTextUnchanged(mine) ? 'Apply my change to it' : 'Overwrite with mine');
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
  showTexts(edit);
  $('value').classList.toggle('edited', isEdited);
  fill('ttl', edit.ttl);
  const keptTtl = now?.index ? 'unchanged' : 'required';
  $field('ttl').placeholder = edit.last.ttl ? keptTtl : 'no expiry';
  $field('pin').checked = edit.pin ?? edit.last.pin;
  $field('pin').disabled = clusterVersion() < 5;

  $('discard').hidden = !isEdited;
  $('delete').hidden = !now?.index;
  $button('save').disabled = !isLive || (!isEdited && edit.base !== 0);
  $button('insist').disabled = !isLive || $('save').ariaDisabled !== null;
  for (const id of ['take', 'delete', 'curl-save']) $button(id).disabled = !isLive;
});
