'use strict';

/** Checks of the shape of a response. The dispatcher reports what they throw as a `ProtocolError`. */

/** Checks the response to READ, CREATE and UPDATE, which is a document. */
function asDocument(answer) {
  if (answer === null || typeof answer !== 'object' || (answer._id ?? null) === null) throw new TypeError('it is not a document');
  return answer;
}

function asChannelState({ owner, sequence, source_offset, written, rejected }) {
  if (!Number.isInteger(sequence) || source_offset === undefined) throw new TypeError('it has no sequence or source_offset');
  return { owner, sequence, source_offset, written, rejected };
}

function asList(answer) {
  if (!Array.isArray(answer)) throw new TypeError('it is not an array');
  return answer;
}

/** Returns a check that yields one field of a response. @param {string} name @param {(value: unknown) => boolean} isValid */
function asField(name, isValid) {
  return (answer) => {
    if (!isValid(answer?.[name])) throw new TypeError(`it has no ${name}`);
    return answer[name];
  };
}

module.exports = { asDocument, asChannelState, asList, asField };
