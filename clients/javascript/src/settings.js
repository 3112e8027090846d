'use strict';

/** Converts the options of a client to the settings of its connections: the nodes, the content of CONNECT, and TLS. */

const net = require('node:net');
const { parseAddress, readHost, INSECURE } = require('./address');
const { encode } = require('./msgpack');
const { DEFAULT_PORT } = require('./wire/protocol');
const { ConfigurationError } = require('./errors');
const { checkName } = require('./names');
const { defaults, usesTLS, checkOptions, unknownOption } = require('./options');
const { TlsFiles } = require('./tlsfiles');
const { version } = require('../package.json');

/** The features requested from every node; `lz4` and `verbatim` depend on the options. */
const FEATURES = ['request_id', 'token', 'stream', 'duplicate', 'op_id', 'guard', 'traceparent', 'transactions', 'collation'];

/**
 * Checks the arguments of the client's constructor.
 * @returns {{options: object, warnings: string[], database: string, targets: object[], settings: object}}
 */
function configure(address, given) {
  const { uri, host, port, hosts, username, password, apiKey, database: named, ...rest } = mergeArguments(address, given);
  const parsed = uri === undefined ? null : parseAddress(uri);
  const checked = checkOptions(rest);
  // `tlsInsecure: false` only repeats the default, so it does not ask for TLS.
  const tls = usesTLS({ ...parsed?.options, ...checked, tlsInsecure: checked.tlsInsecure || undefined }, parsed?.tls === true);
  const options = Object.freeze({ ...defaults, ...parsed?.options, ...checked, tls });
  const warnings = [...(parsed?.warnings ?? [])];
  if (checked.tlsInsecure && !parsed?.options.tlsInsecure) warnings.push(INSECURE);
  const targets = targetsOf({ host, port, hosts }, parsed);
  const database = checkName(named ?? parsed?.database ?? 'default', 'database');
  const login = { username: username ?? parsed?.username, password: password ?? parsed?.password, apiKey };
  const settings = { ...options, tls: tls ? tlsSettings(options) : null, greeting: greetingOf(options, database, login) };
  return { options, warnings, database, targets, settings };
}

function targetsOf({ host, port, hosts }, parsed) {
  if (hosts !== undefined) {
    if ((host ?? port ?? null) !== null) throw new ConfigurationError('The option hosts cannot be combined with host or port');
    return hosts.map((one) => (typeof one === 'string' ? readHost(one) : checkTarget(one)));
  }
  if (host === undefined && port === undefined && parsed !== null) return parsed.hosts;
  return [{
    host: checkHost(host ?? parsed?.hosts[0].host ?? 'localhost'),
    port: checkPort(port ?? parsed?.hosts[0].port ?? DEFAULT_PORT),
  }];
}

function checkTarget({ host, port, ...rest }) {
  for (const name of Object.keys(rest)) throw unknownOption(name, ['host', 'port']);
  return { host: checkHost(host), port: checkPort(port ?? DEFAULT_PORT) };
}

function checkPort(port) {
  if (!Number.isInteger(port) || port < 1 || port > 65_535) throw new ConfigurationError('A port must be a number from 1 to 65535');
  return port;
}

/** A host from the options: a name or an address, IPv6 with or without brackets. The port is a separate option. */
function checkHost(given) {
  const host = typeof given === 'string' ? given.trim() : '';
  if (host === '') throw new ConfigurationError('A host must be a name or an address');
  if (/^\[.*\]$/.test(host)) return readHost(host).host;
  if (host.includes(':') && !net.isIPv6(host.split('%')[0])) {
    throw new ConfigurationError(
      'A host must be a name or an IP address: use the option port for the port, or uri for a connection string',
    );
  }
  return host;
}

/** The content of CONNECT. Only this object contains the password and the key, and it is never printed. */
function greetingOf(options, database, { username, password, apiKey }) {
  const features = [...FEATURES];
  if (options.compress === 'lz4') features.push('lz4');
  if (options.verbatim) features.push('verbatim');
  const greeting = { client: 'nexaclient-javascript', version, dialect: 'plain', features, database };
  if (options.appName !== undefined) greeting.app_name = options.appName;
  if (apiKey !== null && apiKey !== undefined) greeting.api_key = String(apiKey);
  if (username !== null && username !== undefined) {
    greeting.username = String(username);
    // Without a password, the client certificate can be the login.
    const usesCertificate = (password === null || password === undefined) && options.tlsCertFile !== undefined;
    if (!usesCertificate) greeting.password = String(password ?? '');
  } else if (password !== null && password !== undefined) {
    throw new ConfigurationError('The option password needs a username');
  }
  try {
    // In the handler of a socket, the error would end the process.
    encode(greeting);
  } catch (cause) {
    throw new ConfigurationError(`The login cannot be sent: ${cause.message}`, { cause });
  }
  return greeting;
}

function tlsSettings(options) {
  return { files: new TlsFiles(options), rejectUnauthorized: !options.tlsInsecure, servername: options.tlsServerName };
}

/** The two arguments of the constructor as one object of options. */
function mergeArguments(address, options) {
  const isOptions = (value) => typeof value === 'object' && !Array.isArray(value);
  if (!isOptions(options)) throw new ConfigurationError('The options of a client must be an object');
  if (typeof address === 'string' || address instanceof URL) {
    if ((options?.uri ?? null) !== null) throw new ConfigurationError('The option uri cannot be combined with an address');
    return { ...options, uri: String(address) };
  }
  if (!isOptions(address)) throw new ConfigurationError('A client takes an address such as nexadb://host, or an object of options');
  return { ...address, ...options };
}

module.exports = { configure };
