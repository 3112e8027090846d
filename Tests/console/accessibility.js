// Returns the violations of the WCAG 2.2 rules that can be decided from the DOM: accessible names
// (4.1.2), text alternatives (1.1.1), references (1.3.1), and text contrast in both themes (1.4.3).
() => {
  const problems = new Set();
  const scope = [...document.querySelectorAll("dialog[open]")].pop() ?? document.body;
  const all = (selector) => [...scope.querySelectorAll(selector)].filter((e) => e.checkVisibility());
  const report = (rule, element) => problems.add(`${rule}: ${element.outerHTML.slice(0, 120)}`);
  const isLabelled = (e) => e.ariaLabel || e.hasAttribute("aria-labelledby") || e.labels?.length;

  for (const e of all("button, a[href], summary, th")) {
    if (!isLabelled(e) && !e.textContent.trim()) report("no name", e);
  }
  for (const e of all("input, select, textarea, progress, [role=img], [role=listbox]")) {
    if (!isLabelled(e)) report("no label", e);
  }
  for (const e of all("img:not([alt])")) report("no alternative text", e);
  for (const e of all("a[href] :is(a, button), button :is(a, button)")) report("nested control", e);
  for (const e of all("[id]")) if (document.getElementById(e.id) !== e) report("duplicate id", e);
  for (const name of ["for", "aria-labelledby", "aria-describedby", "aria-controls"]) {
    for (const e of all(`[${name}]`)) {
      if (!e.getAttribute(name).split(" ").every((id) => document.getElementById(id))) report(name, e);
    }
  }
  if (document.querySelectorAll("h1").length !== 1) problems.add("not exactly one h1");

  const channels = (color) => color.match(/[\d.]+/g).map(Number);
  const luminance = (color) => channels(color).slice(0, 3).map((value) => value / 255)
    .map((value) => value <= 0.04045 ? value / 12.92 : ((value + 0.055) / 1.055) ** 2.4)
    .reduce((sum, value, index) => sum + value * [0.2126, 0.7152, 0.0722][index], 0);
  const background = (e) => {
    const color = getComputedStyle(e).backgroundColor;
    return color.startsWith("rgb(") ? color : background(e.parentElement);
  };
  const texts = all(":not(svg *, :disabled, option)").filter((e) =>
    [...e.childNodes].some((node) => node.nodeType === Node.TEXT_NODE && node.data.trim()));
  const { dataset } = document.documentElement, theme = dataset.theme;
  for (dataset.theme of ["light", "dark"]) {
    for (const e of texts) {
      const [a, b] = [getComputedStyle(e).color, background(e)].map((color) => luminance(color) + 0.05);
      if (Math.max(a / b, b / a) < 4.5) report(`low contrast (${dataset.theme})`, e);
    }
  }
  dataset.theme = theme;
  return [...problems];
}
