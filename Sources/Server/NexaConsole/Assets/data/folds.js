// Stands in for very long fields in the editor, which a text area would take seconds to lay out.

import { formatCount } from "../core/format.js";
import { stringify } from "../core/json.js";

/** @typedef {import("../core/json.js").JsonObject} JsonObject */

const FIELD_LENGTH_MAX = 20000;

export class Folds {
  /** @type {JsonObject} The value of each placeholder. */
  #values = new Map();
  #mark = `‹folded ${Math.random().toString(36).slice(2, 8)}`;

  get size() {
    return this.#values.size;
  }

  /** @param {JsonObject} document @returns {JsonObject} */
  fold(document) {
    return new Map([...document].map(([key, value]) => {
      const { length } = stringify(value);
      if (length <= FIELD_LENGTH_MAX) return [key, value];
      const placeholder = `${this.#mark}-${this.size + 1}: ${formatCount(length)} characters›`;
      this.#values.set(placeholder, value);
      return [key, placeholder];
    }));
  }

  /** @param {JsonObject} document @returns {JsonObject} */
  unfold(document) {
    return new Map([...document].map(([key, value]) => {
      const original = typeof value === "string" && this.#values.get(value);
      if (!original && stringify(value).includes(this.#mark)) {
        throw new Error(`The placeholder in ${key} was edited or moved. Undo that, then unfold it.`);
      }
      return [key, original || value];
    }));
  }
}
