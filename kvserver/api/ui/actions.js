// Runs what the user asks for: one at a time for each button, and with each failure in words.
import {$, $button, $dialog, onRender, render, write} from './dom.js';
import {refreshAll} from './feed.js';
import {obstacle} from './node.js';
import {Failure, curl, send} from './requests.js';
import {askForToken} from './token.js';

/** @typedef {import('./requests.js').Call} Call */

// The first click of a double click may finish its action, or put another button under the pointer.
document.addEventListener(
  'click',
  (event) => {
    if (event.detail < 2 || !(event.target instanceof HTMLButtonElement)) return;
    event.preventDefault();
    event.stopPropagation();
  },
  {capture: true},
);

/**
 * @typedef {object} Action
 * @property {HTMLElement} button Does nothing until the action has ended.
 * @property {string} name Begins the sentence about a failure, such as "Removing node 2".
 * @property {string} outlet The id of the element that shows a failure.
 */

/** @param {Action} action @param {() => Promise<unknown> | void} work */
export async function act({button, name, outlet}, work) {
  if (button.ariaDisabled) return;
  button.ariaDisabled = 'true';
  write(outlet, '');
  try {
    const result = work();
    render();
    await result;
  } catch (error) {
    write(outlet, describe(name, error));
  }
  button.ariaDisabled = null;
  render();
}

/** Gives a failure's effect and its cause. @param {string} name @param {unknown} error */
function describe(name, error) {
  const {applied, message} = Failure.from(error);
  if (applied === 'no') return `${name} failed, and changed nothing. ${message}`;
  return `${name} ${applied === 'yes' ? 'has' : 'may or may not have'} taken effect. ${message}`;
}

/**
 * Sends a request, and sends it again if it is refused and the user enters another token.
 * @param {Call} call
 */
export async function sendAsUser(call) {
  for (;;) {
    try {
      return await send(call);
    } catch (error) {
      const failure = Failure.from(error);
      if (!failure.wantsToken || !(await askForToken(failure))) throw failure;
    }
  }
}

/**
 * @typedef {object} Proposal
 * @property {string} name As in Action.
 * @property {string} question
 * @property {string} verb
 * @property {() => string} [consequence]
 * @property {HTMLElement[]} [fields]
 * @property {() => Call} request
 * @property {Partial<Proposal>} [afterConflict] What the dialog asks after a 412.
 */

/** What the open dialog asks. @type {(Proposal & {isSent: boolean}) | null} */
let proposal = null;

/**
 * Asks the user to confirm a request, and sends it. Resolves to the response, or to null if the
 * user cancels. The dialog shows a failure; if the user has closed it meanwhile, this throws.
 * @param {Proposal} wanted
 */
export async function propose(wanted) {
  // A slow action may get here after the user has begun another.
  if ($dialog('dialog').open) throw new Failure('Another question was open');
  const mine = {...wanted, isSent: false};
  proposal = mine;
  const isOpen = () => proposal === mine && $dialog('dialog').open;
  write('objection', '');
  $('fields').replaceChildren(...(mine.fields ?? []));
  $('no').autofocus = !mine.fields;
  $dialog('dialog').showModal();
  render();
  while (isOpen() && (await isConfirmed(isOpen))) {
    mine.isSent = true;
    write('objection', '');
    render();
    try {
      const reply = await sendAsUser(mine.request());
      if (isOpen()) $dialog('dialog').close();
      return reply;
    } catch (error) {
      if (!isOpen()) throw error;
      write('objection', describe(mine.name, error));
      if (Failure.from(error).status === 412) Object.assign(mine, mine.afterConflict);
    } finally {
      mine.isSent = false;
      refreshAll();
      render();
    }
  }
  return null;
}

/**
 * Waits until the dialog is confirmed or closed.
 * @param {() => boolean} isOpen The event of an earlier dialog's closing may come late.
 * @returns {Promise<boolean>}
 */
const isConfirmed = (isOpen) =>
  new Promise((answer) => {
    $('answer').onsubmit = () => answer(true);
    $('dialog').addEventListener('close', () => isOpen() || answer(false));
  });

$('answer').addEventListener('submit', (event) => event.preventDefault());
$('answer').oninput = render;
$('no').onclick = () => $dialog('dialog').close();
$('copy').onclick = () => proposal && copyCurl($('copy'), proposal.request());

onRender(() => {
  if (!proposal || !$dialog('dialog').open) return;
  const {question, consequence, verb, request, isSent} = proposal;
  write('question', question);
  write('consequence', consequence?.() ?? '');
  write('command', curl(request()));
  write('obstacle', isSent || !obstacle() ? '' : `This cannot be done now. ${obstacle()}`);
  write('yes', verb);
  write('no', isSent ? 'Close; it goes on' : 'Cancel');
  $button('yes').disabled = !isSent && obstacle() !== '';
  $('yes').ariaDisabled = isSent ? 'true' : null;
  $('yes').classList.toggle('danger', request().method === 'DELETE');
});

/**
 * navigator.clipboard is missing where a node is reached without TLS.
 * @param {HTMLElement} button
 * @param {Call} call
 */
export function copyCurl(button, call) {
  const label = button.textContent;
  if (label === 'copied') return;
  /** @param {ClipboardEvent} event */
  const supply = (event) => {
    event.clipboardData?.setData('text/plain', curl(call));
    event.preventDefault();
  };
  document.addEventListener('copy', supply);
  document.execCommand('copy');
  document.removeEventListener('copy', supply);
  write(button, 'copied');
  setTimeout(() => write(button, label), 1000);
}
