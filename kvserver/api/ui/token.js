// Signing in and out. The tab keeps a token only after the node has accepted it.
import {$, $dialog, $field, onRender, render, write} from './dom.js';
import {refreshAll} from './feed.js';
import {joined} from './format.js';
import {node} from './node.js';
import {moveNote} from './place.js';
import {Failure, send} from './requests.js';

/**
 * Resolves to whether the user has entered a token that the node knows.
 * @param {Failure | null} refusal
 * @returns {Promise<boolean>}
 */
export function askForToken(refusal) {
  const prompt = $dialog('prompt');
  if (!prompt.open) {
    write('prompt-reason', joined(!node.value && moveNote, refusal?.message));
    write('prompt-failure', '');
    prompt.returnValue = '';
    prompt.showModal();
  }
  return new Promise((answer) => {
    prompt.addEventListener('close', () => answer(prompt.returnValue !== ''), {once: true});
  });
}

$('prompt-form').onsubmit = async (event) => {
  event.preventDefault();
  const token = $field('token').value.trim();
  write('prompt-failure', '');
  try {
    if (!token) throw new Failure('The token is empty');
    await send({path: '/v1/status', token});
    if (!$dialog('prompt').open) return;
    sessionStorage.token = token;
    $dialog('prompt').close('accepted');
    refreshAll();
  } catch (error) {
    const advice = /[^!-~]/.test(token)
      ? 'It has a space or a character outside ASCII, which copying may have added.'
      : '';
    write('prompt-failure', joined(Failure.from(error).message, advice));
    if ($field('token').value.trim() === token) $field('token').select();
  }
};
$('prompt-no').onclick = () => $dialog('prompt').close();
$('prompt').onclose = () => {
  $field('token').value = '';
  render();
};

$('enter').onclick = () => askForToken(node.failure);
$('sign-out').onclick = () => {
  sessionStorage.removeItem('token');
  location.reload();
};

// The prompt opens by itself when the node begins to refuse the page, and then only on demand.
onRender(() => {
  const isRefused = Boolean(node.failure?.wantsToken);
  if (isRefused && $('enter').hidden) askForToken(node.failure);
  $('enter').hidden = !isRefused;
  $('sign-out').hidden = !sessionStorage.token;
});
