// Starts the page, follows its URL, and reads everything again after a gap in the updates.
import {binary, fromShown, shown} from './bytes.js';
import {$, $field, fill, onRender, render, write} from './dom.js';
import {drafts, openEditor} from './editor.js';
import {watchForSurvivors} from './failover.js';
import {refreshAll} from './feed.js';
import {openList} from './list.js';
import {node, obstacle} from './node.js';
import {linkTo, place} from './place.js';

let hasEscapes = false; // Whether the page has put escapes, such as \xff, into the search field.
const typedPrefix = () => (hasEscapes ? fromShown : binary)($field('find').value);

function followUrl() {
  const {prefix, key} = place();
  if (prefix !== typedPrefix() || !prefix) {
    fill('find', shown(prefix));
    hasEscapes = binary(shown(prefix)) !== prefix;
  }
  openList(prefix);
  const isOther = openEditor(key);
  render();
  if (isOther && key) $('name').focus();
}

window.onhashchange = followUrl;
$('find').oninput = () => {
  history.replaceState(null, '', linkTo(typedPrefix(), place().key));
  followUrl();
};

let isServed = true; // Whether the node could serve keys at the last render.
onRender(() => {
  const wasServed = isServed;
  isServed = !obstacle();
  if (isServed !== wasServed && !document.hidden) refreshAll();
  $('explorer').hidden = !node.value?.status.member && !drafts.size;
  write('sign-out', drafts.size ? 'Sign out, and discard my changes' : 'Sign out');
});

document.onvisibilitychange = () => {
  if (!document.hidden) refreshAll();
  render();
};

followUrl();
refreshAll();
watchForSurvivors();
setInterval(render, 1000); // Data also gets old while nothing happens.
