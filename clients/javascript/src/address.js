'use strict';

/**
 * Connection strings: `nexadb://[user[:password]@]host[:port][,host[:port]...][/database][?option=value[&...]]`, `nexadbs://`
 * for TLS.
 *
 * This is a separate parser, because `URL` does not support several hosts. The rules and the test cases are the same for all
 * clients (clients/conformance). An error names the invalid part and never contains a password.
 */

const net = require('node:net');
const { ConfigurationError } = require('./errors');
const { DEFAULT_PORT } = require('./wire/protocol');
const { readOption, usesTLS } = require('./options');
const { NAME } = require('./names');

const INSECURE = 'tlsInsecure: certificates are not verified';
const ZONE = /^[A-Za-z0-9._~@:-]{1,64}$/;
const HOST_NAME = /^[A-Za-z0-9_](?:[A-Za-z0-9._-]*[A-Za-z0-9_.])?$/;

/**
 * @param {string} given
 * @returns {{hosts: {host: string, port: number}[], username: string | null, password: string | null, database: string | null,
 *   tls: boolean, options: Record<string, unknown>, warnings: string[]}}
 */
function parseAddress(given) {
  if (typeof given !== 'string') throw new ConfigurationError('An address must be a string: nexadb://host');
  // Text that was pasted or read from a file often has a newline or spaces at its ends.
  const text = given.trim();
  const scheme = /^([A-Za-z][A-Za-z0-9+.-]*):\/\//.exec(text);
  const name = scheme?.[1].toLowerCase();
  if (name !== 'nexadb' && name !== 'nexadbs') {
    throw new ConfigurationError('The scheme of an address must be nexadb:// or nexadbs://');
  }
  let rest = text.slice(scheme[0].length);
  if (rest.includes('#')) throw new ConfigurationError('A # in an address must be written as %23');

  let query = '';
  const question = rest.indexOf('?');
  if (question >= 0) [rest, query] = [rest.slice(0, question), rest.slice(question + 1)];
  let path = '';
  const slash = rest.indexOf('/');
  if (slash >= 0) [rest, path] = [rest.slice(0, slash), rest.slice(slash + 1)];

  const at = rest.lastIndexOf('@');
  if (at < 0 && (path.includes('@') || query.split('=', 1)[0].includes('@'))) {
    throw new ConfigurationError('A / or ? in the user or password must be written as %2F or %3F');
  }
  const { username, password } = at < 0 ? { username: null, password: null } : readUser(rest.slice(0, at));
  const hosts = readHosts(rest.slice(at + 1));
  const database = path === '' ? null : unescape(path, 'database');
  if (database !== null && !NAME.test(database)) throw new ConfigurationError('The database name in the address is invalid');

  const warnings = [];
  const options = readOptions(query, warnings);
  return { hosts, username, password, database, tls: usesTLS(options, name === 'nexadbs'), options, warnings };
}

function readUser(text) {
  if (text.includes('@')) throw new ConfigurationError('An @ in the user or password must be written as %40');
  const colon = text.indexOf(':');
  const user = colon < 0 ? text : text.slice(0, colon);
  const password = colon < 0 ? null : text.slice(colon + 1);
  if (user === '') throw new ConfigurationError('The address has no user before the @');
  if (password?.includes(':')) throw new ConfigurationError('A colon in the password must be written as %3A');
  return { username: unescape(user, 'user'), password: password === null ? null : unescape(password, 'password') };
}

function readHosts(text) {
  const hosts = text.split(',').map((host, index) => readHost(host, `Host ${index + 1} of the address`));
  const seen = new Set();
  return hosts.filter(({ host, port }) => {
    const key = `${host} ${port}`;
    return !seen.has(key) && seen.add(key);
  });
}

/** Parses one `host[:port]`. Errors do not contain the text: after a wrong escape sequence, it may be part of a password. */
function readHost(text, what = 'The host') {
  const bracketed = /^\[([^\]]*)\](.*)$/s.exec(text);
  const colon = text.indexOf(':');
  const name = bracketed ? bracketed[1] : colon < 0 ? text : text.slice(0, colon);
  const port = bracketed ? bracketed[2] : colon < 0 ? '' : text.slice(colon);
  const host = bracketed ? readIPv6(name) : HOST_NAME.test(name) ? name.toLowerCase() : null;
  if (host === null || (bracketed && port !== '' && !port.startsWith(':'))) {
    throw new ConfigurationError(`${what} is neither a name nor an address (an IPv6 address must be in brackets)`);
  }
  return { host, port: port === '' ? DEFAULT_PORT : readPort(port.slice(1), what) };
}

/**
 * Returns an IPv6 address, with its zone if it has one; null for anything else. The zone starts with `%25` (RFC 6874) or, as
 * users often write it, with `%`. Zones are names of network interfaces, so upper and lower case are kept.
 */
function readIPv6(text) {
  const [, address, zone] = /^([^%]*)(?:%(.*))?$/s.exec(text);
  if (!net.isIPv6(address)) return null;
  if (zone === undefined) return address.toLowerCase();
  const name = zone.length > 2 && zone.startsWith('25') ? unescape(zone.slice(2), 'zone') : zone;
  return ZONE.test(name) ? `${address.toLowerCase()}%${name}` : null;
}

function readPort(text, what) {
  const port = /^[0-9]+$/.test(text) ? Number(text) : 0;
  if (port < 1 || port > 65_535) throw new ConfigurationError(`${what} has a port that is not a number from 1 to 65535`);
  return port;
}

function readOptions(query, warnings) {
  const options = {};
  for (const pair of query.split('&')) {
    if (pair === '') continue;
    const equals = pair.indexOf('=');
    const name = unescape(equals < 0 ? pair : pair.slice(0, equals), 'name of an option');
    if (name === '') throw new ConfigurationError('An option of the address has no name');
    const value = equals < 0 ? '' : unescape(pair.slice(equals + 1), name);
    if (value === '') throw new ConfigurationError(`The option ${printable(name)} has no value`);
    if (Object.hasOwn(options, name)) throw new ConfigurationError(`The option ${printable(name)} is given twice`);
    options[name] = readOption(name, value);
  }
  if ((options.tlsCertFile === undefined) !== (options.tlsKeyFile === undefined)) {
    throw new ConfigurationError('tlsCertFile and tlsKeyFile must be given together');
  }
  if (options.tlsInsecure) warnings.push(INSECURE);
  return options;
}

function unescape(text, what) {
  if (/%(?![0-9A-Fa-f]{2})/.test(text)) {
    throw new ConfigurationError(`Invalid escape in the ${what} of the address: write % itself as %25`);
  }
  try {
    return decodeURIComponent(text);
  } catch {
    throw new ConfigurationError(`The ${what} of the address is not UTF-8`);
  }
}

function printable(text) {
  return text.slice(0, 100).replace(/[^\x20-\x7e]/g, '?');
}

/** `host:port` as in the protocol, with brackets around an IPv6 address. */
function formatHost({ host, port }) {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}

module.exports = { parseAddress, readHost, formatHost, INSECURE };
