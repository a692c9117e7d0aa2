// The list of keys. It shows one level of the tree that results from splitting keys at "/" and ":".
import {act, propose, sendAsUser} from './actions.js';
import {brief, briefs, fromHex, hex, keyOf, percent} from './bytes.js';
import {$, $button, arrange, flash, make, onRender, write} from './dom.js';
import {drafts} from './editor.js';
import {Feed} from './feed.js';
import {joined, plural, sentence, size, time, whole} from './format.js';
import {listKeys, obstacle} from './node.js';
import {linkTo, place} from './place.js';
import {askForToken} from './token.js';

/**
 * @typedef {object} Level
 * @property {Map<string, SizedItem | null>} entries The keys, and with null the groups, in order.
 * @property {boolean} hasMore
 */

const pageSize = 100;
const keyBytesMax = 4096;

let prefix = '';
let entriesWanted = pageSize;
/** The shown rows, by key or group. @type {Map<string, ReturnType<typeof makeRow>>} */
let rows = new Map();

/** Returns the group under which the level shows a key, such as "user/". @param {string} key */
function groupOf(key) {
  const cut = key.slice(prefix.length).search(/[/:]/);
  return cut < 0 ? '' : key.slice(0, prefix.length + cut + 1);
}

/**
 * Skips the remaining keys of each group, so ten groups cost ten short requests, however many keys
 * they hold.
 * @param {AbortSignal} signal
 * @returns {Promise<Level>}
 */
async function readLevel(signal) {
  const entries = new Map();
  const query = `keys=true&sizes=true&limit=${pageSize}&prefix=${percent(prefix)}`;
  let after = '';
  do {
    /** @type {Page<SizedItem>} */
    const page = await listKeys(query + (after && `&after=${hex(after)}`), signal);
    let group = '';
    for (const item of page.items) {
      group = groupOf(keyOf(item));
      entries.set(group || keyOf(item), group ? null : item);
    }
    after = fromHex(page.next ?? '');
    if (after && group && after < `${group}\xff`) after = `${group}\xff`;
  } while (after && entries.size < entriesWanted);
  return {entries, hasMore: after !== ''};
}

/** @type {Feed<Level>} */
const level = new Feed({
  read: readLevel,
  onValue: showRows,
  pauseMs: (tookMs) => Math.max(1000, 3 * tookMs),
  doubt: obstacle,
});

/**
 * The sizes of the groups; of a large group, only its first page. Counting is the page's most
 * expensive request, so it takes at most a tenth of the time.
 * @type {Feed<Map<string, Count>>}
 */
const counts = new Feed({
  async read(signal) {
    const found = new Map();
    for (const [group, {item}] of rows) {
      if (item) continue;
      found.set(group, await listKeys(`count=true&sizes=true&prefix=${percent(group)}`, signal));
    }
    return found;
  },
  pauseMs: (tookMs) => Math.max(2000, 9 * tookMs),
  doubt: obstacle,
});

/** @param {string} wanted */
export function openList(wanted) {
  if (wanted === prefix) return;
  [prefix, entriesWanted, rows] = [wanted, pageSize, new Map()];
  $('keys').replaceChildren();
  write('told', '');
  write('list-failure', '');
  level.reset();
}

/** @param {string} entry @param {SizedItem | null} item */
function makeRow(entry, item) {
  const link = make('a', {className: item ? '' : 'group'});
  const facts = make('small', {});
  return {element: make('li', {}, link, facts), link, facts, item, bytes: 0, linkedAt: '?'};
}

/** @param {Level} level */
function showRows({entries}) {
  const before = rows;
  rows = new Map();
  for (const [entry, item] of entries) {
    rows.set(entry, Object.assign(before.get(entry) ?? makeRow(entry, item), {item}));
  }
  if (rows.size !== before.size || [...rows.keys()].some((entry) => !before.has(entry))) {
    const start = prefix.search(/[^/:]*$/);
    const names = briefs([...rows.keys()].map((entry) => entry.slice(start) || entry));
    [...rows.values()].forEach(({link}, at) => write(link, names[at]));
  }
  arrange($('keys'), [...rows.values()].map((row) => row.element));
  if (level.value) {
    for (const [entry, {element}] of rows) if (!before.has(entry)) flash(element);
    return;
  }
  counts.reset();
  // The link that led to this level is gone, and has left the focus to the list.
  showLinks();
  if (document.activeElement === $('list')) $('keys').querySelector('a')?.focus();
}

function showLinks() {
  const {key} = place();
  const {hash} = location;
  for (const [entry, row] of rows) {
    if (row.linkedAt === hash) continue; // To encode many long keys at each render takes too long.
    const {link, item} = Object.assign(row, {linkedAt: hash});
    link.href = item ? linkTo(prefix, entry) : linkTo(entry, key);
    link.ariaCurrent = item && entry === key ? 'true' : null;
  }
  const parent = prefix.replace(/[^/:]*[/:]?$/, '');
  $('up').hidden = !prefix;
  $('up').setAttribute('href', linkTo(parent, key));
  write('up', `↑ ${brief(parent) || 'all keys'}`);
}

function showSizes() {
  for (const [entry, row] of rows) {
    const [item, group] = [row.item, counts.value?.get(entry)];
    const bytes = (item ? item.size : group?.bytes) ?? 0;
    const parts = [];
    if (item) {
      parts.push(size(bytes), item.ttl ? time(item.ttl) : 'no ttl');
      parts.push(item.pin && 'pinned', drafts.has(entry) && 'unsaved');
    } else if (group) {
      parts.push(`${group.next ? 'first ' : ''}${plural(group.count, 'key')}`, size(bytes));
      parts.push(`${whole.format(group.keys_with_ttl)} with ttl`);
    }
    write(row.facts, parts.filter(Boolean).join(' · '));
    if (row.bytes && row.bytes !== bytes) flash(row.element);
    row.bytes = bytes;
  }
  const isLate = level.isLive && !counts.isLive && (counts.value?.size || counts.failure);
  const age = isLate && sentence(`the size of each group is not live: ${counts.age}`);
  write('sizes', joined('Sizes are shown with overhead.', age, age && counts.failure?.message));
}

// Only a list that is live may say that a key does not exist.
function searchResult() {
  const {value, failure, isLive} = level;
  if (prefix.length > keyBytesMax) {
    return `A key has at most ${plural(keyBytesMax, 'byte')}, not ${whole.format(prefix.length)}.`;
  }
  if (failure?.wantsToken) return `These keys cannot be listed. ${failure.message}`;
  if (failure && !value) return `The search has failed. ${failure.message}`;
  if (!isLive || rows.size) return '';
  return prefix ? 'No such key. Press Enter to add it.' : 'No keys yet. Type a name to add one.';
}

onRender(() => {
  level.mark('list');
  showLinks();
  showSizes();
  write('found', searchResult());
  $('sign-in').hidden = !level.failure?.wantsToken;
  $('more').hidden = !level.value?.hasMore;
  $('clear').hidden = !prefix || !rows.size;
  $button('clear').disabled = !level.isLive;
});

$('finder').onsubmit = (event) => {
  event.preventDefault();
  if (prefix && prefix.length <= keyBytesMax) location.hash = linkTo(prefix, prefix);
};
$('sign-in').onclick = () => askForToken(level.failure);
$('more').onclick = () => {
  entriesWanted = rows.size + pageSize;
  level.refresh().then(() => counts.refresh());
};

$('list').onkeydown = (event) => {
  const step = {ArrowDown: 1, ArrowUp: -1}[event.key];
  if (!step) return;
  event.preventDefault();
  const links = [...$('list').querySelectorAll('a')];
  const at = links.findIndex((link) => link === event.target);
  links[Math.max(0, at) + step]?.focus();
};
const leaveEditor = () => (rows.get(place().key)?.link ?? $('find')).focus();
$('one').onkeydown = ({key}) => {
  if (key === 'Escape') leaveEditor();
};
$('close').onclick = () => {
  leaveEditor();
  location.hash = linkTo(prefix, '');
};

/** @param {string} path */
async function countAll(path) {
  let [total, after] = [0, ''];
  do {
    const call = {path: `${path}&count=true${after && `&after=${after}`}`, seconds: 15};
    /** @type {Count} */
    const {count, next = ''} = JSON.parse((await sendAsUser(call)).text);
    [total, after] = [total + count, next];
  } while (after);
  return total;
}

$('clear').onclick = () => {
  const [path, start] = [`/v1/kv?prefix=${percent(prefix)}`, brief(prefix)];
  const name = `Deleting the keys that begin with ${start}`;
  act({button: $('clear'), name, outlet: 'list-failure'}, async () => {
    const count = plural(await countAll(path), 'key');
    const reply = await propose({
      name: 'Deleting the keys',
      question: `Delete all keys that begin with ${start}?`,
      verb: 'Delete them',
      consequence: () => `That is ${count} now, and any that are added. This cannot be undone.`,
      request: () => ({path: `${path}&timeout=10m`, method: 'DELETE', seconds: 610}),
    });
    if (reply) write('told', `${plural(JSON.parse(reply.text).deleted, 'key')} deleted.`);
  });
};
