// Keeps a spreadsheet from evaluating text, as `nexadb export` does
// (docs/using/file-formats.md#formulas).

const FORMULA = /^(' )*[=+\-@＝＋－＠\t\r\n\0]/;

/** @param {string} text */
const isFormula = (text) => FORMULA.test(text) && !/^(' )*-(\d+(\.\d+)?)?$/.test(text);

/** @param {string} text */
export const escapeFormula = (text) => isFormula(text) ? `' ${text}` : text;

/** @param {string} text */
export const unescapeFormula = (text) => text.startsWith("' ") && isFormula(text) ? text.slice(2) : text;
