'use strict';

/** The options of a client with their names, valid values and defaults. They are the same in all clients. */

const { ConfigurationError, ValidationError } = require('./errors');
const { suggestion } = require('./spelling');

const TIME_MAX = 2_147_483_647;
const READ_PREFERENCES = ['primary', 'primaryPreferred', 'secondary', 'secondaryPreferred', 'nearest'];
const TLS_OPTIONS = ['tlsCAFile', 'tlsCertFile', 'tlsKeyFile', 'tlsServerName', 'tlsInsecure'];

const whole = (low, high) => ({ kind: 'whole', low, high });
const time = whole(0, TIME_MAX);
const oneOf = (...words) => ({ kind: 'word', words });
const flag = { kind: 'flag' };
const text = { kind: 'text' };

/** The options that a connection string can contain. */
const addressOptions = {
  readPreference: oneOf(...READ_PREFERENCES),
  maxStalenessSeconds: time,
  localThresholdMS: time,
  timeoutMS: time,
  serverSelectionTimeoutMS: time,
  connectTimeoutMS: time,
  poolSize: whole(1, 1000),
  maxQueue: whole(1, TIME_MAX),
  retryReads: flag,
  retryWrites: flag,
  durability: oneOf('disk', 'os'),
  w: { kind: 'w' },
  wtimeoutMS: time,
  readConcern: oneOf('local', 'committed', 'linearizable'),
  verbatim: flag,
  compress: oneOf('lz4', 'none'),
  appName: text,
  tls: flag,
  tlsCAFile: text,
  tlsCertFile: text,
  tlsKeyFile: text,
  tlsInsecure: flag,
};

/** The options that only the constructor accepts. */
const constructorOptions = {
  heartbeatMS: whole(10, TIME_MAX),
  readYourWrites: flag,
  discover: flag,
  bigints: oneOf('auto', 'bigint', 'number'),
  maxQueueBytes: whole(1 << 10, Number.MAX_SAFE_INTEGER),
  maxResultBytes: whole(1 << 10, Number.MAX_SAFE_INTEGER),
  tlsServerName: text,
  ignoreUndefined: flag,
  openTelemetry: { kind: 'api' },
};

/** The options that the constructor checks itself. */
const targetOptions = ['uri', 'host', 'port', 'hosts', 'username', 'password', 'apiKey', 'database'];

const defaults = Object.freeze({
  readPreference: 'primary',
  maxStalenessSeconds: 0,
  localThresholdMS: 15,
  timeoutMS: 30_000,
  serverSelectionTimeoutMS: 10_000,
  connectTimeoutMS: 10_000,
  poolSize: 1,
  maxQueue: 10_000,
  retryReads: true,
  retryWrites: true,
  durability: undefined,
  w: undefined,
  wtimeoutMS: 0,
  readConcern: undefined,
  verbatim: false,
  compress: 'none',
  appName: undefined,
  tls: false,
  tlsInsecure: false,
  heartbeatMS: 10_000,
  readYourWrites: true,
  discover: true,
  bigints: 'auto',
  ignoreUndefined: false,
  maxQueueBytes: 64 << 20,
  maxResultBytes: 16 << 20,
});

/** Parses the value of an option in a connection string. An unknown name is an error. */
function readOption(name, value) {
  if (!Object.hasOwn(addressOptions, name)) throw unknownOption(name, Object.keys(addressOptions));
  const rule = addressOptions[name];
  switch (rule.kind) {
    case 'whole':
      return check(name, /^[0-9]{1,15}$/.test(value) ? Number(value) : NaN, rule);
    case 'flag':
      return check(name, value === 'true' ? true : value === 'false' ? false : value, rule);
    case 'w':
      return check(name, /^[0-9]{1,9}$/.test(value) ? Number(value) : value, rule);
    default:
      return check(name, value, rule);
  }
}

function unknownOption(name, known) {
  const printable = name.slice(0, 100).replace(/[^\x20-\x7e]/g, '?');
  return new ConfigurationError(`Unknown option ${printable}${suggestion(name, known)}`);
}

function check(name, value, rule) {
  const fits = {
    whole: () => Number.isInteger(value) && value >= rule.low && value <= rule.high,
    flag: () => typeof value === 'boolean',
    word: () => rule.words.includes(value),
    text: () => typeof value === 'string' && value !== '',
    w: () => value === 'majority' || (Number.isInteger(value) && value >= 1),
    api: () => typeof value.trace?.getSpanContext === 'function' && typeof value.context?.active === 'function',
  }[rule.kind]();
  if (!fits) throw new ConfigurationError(`The option ${name} must be ${describe(rule)}`);
  return value;
}

function describe(rule) {
  switch (rule.kind) {
    case 'whole':
      return `an integer from ${rule.low} to ${rule.high}`;
    case 'flag':
      return 'true or false';
    case 'word':
      return `one of ${rule.words.join(', ')}`;
    case 'w':
      return 'a number of nodes from 1, or majority';
    case 'api':
      return 'the module @opentelemetry/api';
    default:
      return 'text';
  }
}

/**
 * Checks the options of the constructor. Undefined options are ignored. Unknown names are errors, because they are probably
 * misspelt.
 */
function checkOptions(given) {
  const options = {};
  const rules = { ...addressOptions, ...constructorOptions };
  for (const [name, value] of Object.entries(given)) {
    if (!Object.hasOwn(rules, name)) throw unknownOption(name, [...targetOptions, ...Object.keys(rules)]);
    if (value !== undefined && value !== null) options[name] = check(name, value, rules[name]);
  }
  if ((options.tlsCertFile === undefined) !== (options.tlsKeyFile === undefined)) {
    throw new ConfigurationError('tlsCertFile and tlsKeyFile must be given together');
  }
  return options;
}

/**
 * Whether connections use TLS. Any of its options turns it on, because whoever sets one expects
 * that the password is encrypted.
 * @param {object} options without defaults @param {boolean} isRequired by the address
 */
function usesTLS(options, isRequired) {
  const reason = TLS_OPTIONS.find((name) => options[name] !== undefined) ?? (isRequired ? 'an address with TLS' : undefined);
  if (options.tls === false && reason !== undefined) throw new ConfigurationError(`tls=false contradicts ${reason}`);
  return options.tls === true || reason !== undefined;
}

/** Checks the options of a call that the client evaluates itself, so that the node cannot refuse them. */
function checkConcerns({ readPreference, maxStalenessSeconds, wtimeoutMS }) {
  if (!isUnset(readPreference) && !READ_PREFERENCES.includes(readPreference)) {
    throw invalid('readPreference', describe(addressOptions.readPreference));
  }
  if (!isUnset(maxStalenessSeconds) && !isDuration(maxStalenessSeconds)) throw invalid('maxStalenessSeconds', 'a number from 0');
  if (!isUnset(wtimeoutMS) && !isDuration(wtimeoutMS)) throw invalid('wtimeoutMS', 'a number from 0');
}

const isUnset = (value) => value === undefined || value === null;
const isDuration = (value) => typeof value === 'number' && value >= 0;
const invalid = (field, expected) => new ValidationError(`The option ${field} must be ${expected}`, { details: { field } });

module.exports = { defaults, usesTLS, readOption, checkOptions, checkConcerns, unknownOption };
