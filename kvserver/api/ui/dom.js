// Finds and updates the page's elements. Each part of the page has a function that draws it from
// the present state, and render() calls all of these functions.

/** @param {string} id */
export const $ = (id) => /** @type {HTMLElement} */ (document.getElementById(id));
/** @param {string} id */
export const $button = (id) => /** @type {HTMLButtonElement} */ ($(id));
/** @param {string} id */
export const $dialog = (id) => /** @type {HTMLDialogElement} */ ($(id));
/** @param {string} id */
export const $field = (id) => /** @type {HTMLInputElement} */ ($(id));

/**
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag
 * @param {Partial<HTMLElementTagNameMap[Tag]>} properties
 * @param {(Node | string)[]} children
 */
export function make(tag, properties, ...children) {
  const element = document.createElement(tag);
  Object.assign(element, properties).append(...children);
  return element;
}

/**
 * Skips unchanged text, so that the user's selection and screen reader are not disturbed.
 * @param {Node | string} target An element or its id.
 * @param {string} text
 */
export function write(target, text) {
  const element = typeof target === 'string' ? $(target) : target;
  if (element.textContent !== text) element.textContent = text;
}

/** Skips unchanged text, so that the caret stays. @param {string} id @param {string} text */
export function fill(id, text) {
  if ($field(id).value !== text) $field(id).value = text;
}

/**
 * Gives `parent` these children. Those that it has already are not moved, so they keep the focus.
 * @param {Element} parent
 * @param {Element[]} children In the same order as before.
 */
export function arrange(parent, children) {
  const wanted = new Set(children);
  for (const child of [...parent.children]) if (!wanted.has(child)) child.remove();
  let next = parent.firstElementChild;
  for (const child of children) {
    if (child === next) next = child.nextElementSibling;
    else parent.insertBefore(child, next);
  }
}

/**
 * Highlights an element briefly. It does not fade if the user prefers reduced motion.
 * @param {Element} element
 */
export function flash(element) {
  const isCalm = matchMedia('(prefers-reduced-motion: reduce)').matches;
  for (const before of element.getAnimations()) before.cancel();
  element.animate([{background: 'var(--flash)'}, {background: 'transparent'}], {
    duration: 1500,
    easing: isCalm ? 'step-end' : 'ease-in',
  });
}

/** @type {(() => void)[]} */
const renderers = [];

/** @param {() => void} renderer */
export const onRender = (renderer) => renderers.push(renderer);

export function render() {
  for (const renderer of renderers) renderer();
  keepFocus();
}

/** The element that was focused last, and then its ancestors. @type {HTMLElement[]} */
let focusPath = [];
document.addEventListener('focusin', (event) => {
  focusPath = event.composedPath().filter((each) => each instanceof HTMLElement);
});

// If the focused element is gone or disabled, the nearest part of the page around it takes over.
function keepFocus() {
  /** @param {HTMLElement} element */
  const isUsable = (element) => element.checkVisibility() && !element.matches(':disabled');
  if (!focusPath.length || isUsable(focusPath[0])) return;
  const heir = focusPath.find((each) => each.hasAttribute('tabindex') && isUsable(each));
  (heir ?? $('main')).focus({preventScroll: true});
}
