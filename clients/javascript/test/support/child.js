'use strict';

/** Runs a separate program that uses the client like an application: `require('nexaclient')` loads this copy. */

const { execFile } = require('node:child_process');
const path = require('node:path');

const home = path.resolve(__dirname, '../..');
/** A program that does not end by itself fails after this time, which is much longer than any program needs. */
const LIMIT_MS = 20_000;

/** Runs the text of a program. Returns its output, or fails with its exit status. */
function program(source, { isModule = false, env = {} } = {}) {
  const entry = JSON.stringify(path.join(home, isModule ? 'src/index.mjs' : 'src/index.js'));
  const text = source.replaceAll("'nexaclient'", entry);
  return new Promise((resolve, reject) => {
    const options = { timeout: LIMIT_MS, killSignal: 'SIGKILL', env: { ...process.env, ...env } };
    execFile(
      process.execPath,
      [`--input-type=${isModule ? 'module' : 'commonjs'}`, '--eval', text],
      options,
      (error, out, complaint) => {
        if (error === null) resolve({ out, complaint });
        else reject(new Error(`it ended by ${error.signal ?? error.code}:\n${out}${complaint}`));
      },
    );
  });
}

module.exports = { program };
