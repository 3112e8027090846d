// Builds DOM trees. A string child always becomes a text node, so no data can become markup.

/** @typedef {Node | string | number | false | null | undefined | Children} Child */
/** @typedef {Child[]} Children */
/** @typedef {Record<string, unknown>} Attributes */
/**
 * @template {string} Spec
 * @typedef {Spec extends `${infer Tag}.${string}` ? Tag : Spec} TagOf
 */

/**
 * Creates an HTML element: `h("a.button", { href, onclick }, "Open")`. The attributes are optional.
 * `on*` adds a listener, `class` adds classes, `style` is an object, `value` and `checked` set the
 * property. Null, undefined and (except for `aria-*`) false omit an attribute.
 * @template {string} Spec
 * @param {Spec} spec The tag, then classes after dots.
 * @param {...(Attributes | Child)} content
 * @returns {HTMLElementTagNameMap[TagOf<Spec> & keyof HTMLElementTagNameMap]}
 */
export function h(spec, ...content) {
  const [tag, ...classes] = spec.split(".");
  return /** @type {any} */ (build(document.createElement(tag), classes, content));
}

/**
 * As `h`, for SVG.
 * @param {string} spec
 * @param {...(Attributes | Child)} content
 */
export function svg(spec, ...content) {
  const [tag, ...classes] = spec.split(".");
  return build(document.createElementNS("http://www.w3.org/2000/svg", tag), classes, content);
}

/**
 * Replaces the children of an element.
 * @param {Element} element
 * @param {...Child} children
 */
export function fill(element, ...children) {
  element.replaceChildren();
  append(element, children);
}

let lastId = 0;

/** Returns an id for `for` and `aria-*` references. */
export const uniqueId = () => `id-${++lastId}`;

/**
 * @template {HTMLElement | SVGElement} E
 * @param {E} element
 * @param {string[]} classes
 * @param {(Attributes | Child)[]} content
 */
function build(element, classes, content) {
  const first = content[0];
  const hasAttributes = first instanceof Object && first.constructor === Object;
  if (classes.length) element.classList.add(...classes);
  // Children come first, because the value of a <select> names one of them.
  append(element, /** @type {Children} */ (hasAttributes ? content.slice(1) : content));
  for (const [name, value] of hasAttributes ? Object.entries(first) : []) {
    if (value === null || value === undefined) continue;
    if (name.startsWith("on")) element.addEventListener(name.slice(2), value);
    else if (name === "value" || name === "checked") Reflect.set(element, name, value);
    else if (name.startsWith("aria-")) element.setAttribute(name, String(value));
    else if (value === false) continue;
    else if (name === "class") element.classList.add(...value.split(" ").filter(Boolean));
    else if (name !== "style") element.setAttribute(name, value === true ? "" : String(value));
    else for (const key in value) element.style.setProperty(key, value[key]);
  }
  return element;
}

/** @param {Element} element @param {Child} child */
function append(element, child) {
  if (Array.isArray(child)) for (const each of child) append(element, each);
  else if (child instanceof Node) element.append(child);
  else if (child || child === 0) element.append(String(child));
}
