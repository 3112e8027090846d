// The theme follows the system until the user picks the other one.

import { h } from "../core/dom.js";
import { stored } from "../core/session.js";
import { button } from "../ui/controls.js";

const KEY = "nexadb.theme";
const systemIsDark = matchMedia("(prefers-color-scheme: dark)");
const { dataset } = document.documentElement;
dataset.theme = stored("localStorage", KEY) ?? "";

export function themeToggle() {
  const system = () => systemIsDark.matches ? "dark" : "light";
  const other = () => (dataset.theme || system()) === "dark" ? "light" : "dark";
  const slot = h("span");
  function render() {
    const toggle = button(`Switch to the ${other()} theme`, () => {
      dataset.theme = other() === system() ? "" : other();
      stored("localStorage", KEY, dataset.theme || null);
      render().focus();
    }, { icon: other() === "dark" ? "moon" : "sun", kind: "ghost", iconOnly: true });
    slot.replaceChildren(toggle);
    return toggle;
  }
  systemIsDark.addEventListener("change", render);
  render();
  return slot;
}
