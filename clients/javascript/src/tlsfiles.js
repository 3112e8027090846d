'use strict';

/**
 * The TLS context of a client, which follows its CA, certificate and key files.
 *
 * The files are replaced as a set, and only by a usable one. A new connection costs one `stat` for
 * each file. Rejected files are read again each time, because a certificate can become valid.
 */

const { X509Certificate, createPrivateKey } = require('node:crypto');
const { readFileSync, statSync } = require('node:fs');
const path = require('node:path');
const { createSecureContext, DEFAULT_CIPHERS } = require('node:tls');
const { ConfigurationError } = require('./errors');

/** The level of `node --tls-cipher-list`, in which the last one counts. */
const GIVEN_LEVEL = Number(/.*@SECLEVEL=(\d)/.exec(DEFAULT_CIPHERS)?.[1] ?? 0);
/** OpenSSL's security level 2 refuses RSA keys below 2,048 bits and signatures with SHA-1. */
const CIPHERS = `${DEFAULT_CIPHERS}:@SECLEVEL=${Math.max(GIVEN_LEVEL, 2)}`;
const CERTIFICATE = /-----BEGIN (?:TRUSTED |X509 )?CERTIFICATE-----[^-]+-----END [^-]+-----/g;

/** @param {string | undefined} file */
function stampOf(file) {
  if (file === undefined) return '';
  try {
    const { ino, size, mtimeNs, ctimeNs } = statSync(file, { bigint: true });
    return `${ino} ${size} ${mtimeNs} ${ctimeNs}`;
  } catch (error) {
    return error.code;
  }
}

/** @param {string | undefined} file */
function read(file) {
  try {
    return file === undefined ? undefined : readFileSync(file, 'utf8');
  } catch (cause) {
    throw new ConfigurationError(`Cannot read ${file}: ${cause.message}`, { cause });
  }
}

/**
 * Throws unless the text is complete, and the first certificate of a chain or any of a CA bundle
 * is valid now.
 *
 * @param {string} file
 * @param {string} pem
 * @param {boolean} isChain
 */
function checkCertificates(file, pem, isChain) {
  const certificates = (pem.match(CERTIFICATE) ?? []).map((text) => new X509Certificate(text));
  if (certificates.length === 0 || pem.match(/-----BEGIN /g).length !== pem.match(/-----END [^-]+-----/g).length) {
    throw new Error(`${file} is truncated or has no certificate`);
  }
  const isValid = ({ validFrom, validTo }) => Date.parse(validFrom) <= Date.now() && Date.now() <= Date.parse(validTo);
  if (!(isChain ? certificates.slice(0, 1) : certificates).some(isValid)) {
    throw new Error(`${file} has expired or is not valid yet`);
  }
}

class TlsFiles {
  #files;
  #context;
  #loadedStamp;
  #rejectedStamp = null;

  /** @param {{tlsCAFile?: string, tlsCertFile?: string, tlsKeyFile?: string}} options */
  constructor({ tlsCAFile, tlsCertFile, tlsKeyFile }) {
    // The process may change its working directory.
    this.#files = [tlsCAFile, tlsCertFile, tlsKeyFile].map((file) => (file === undefined ? file : path.resolve(file)));
    this.#loadedStamp = this.#stamp();
    this.#context = this.#load(false);
  }

  /** @returns {import('node:tls').SecureContext} the context for a new connection */
  current() {
    const stamp = this.#stamp();
    if (stamp === this.#loadedStamp) return this.#context;
    try {
      this.#context = this.#load(true);
      this.#loadedStamp = stamp;
      this.#rejectedStamp = null;
    } catch (error) {
      // Files that changed meanwhile are judged by the next connection.
      if (stamp !== this.#rejectedStamp && stamp === this.#stamp()) {
        this.#rejectedStamp = stamp;
        process.emitWarning(`Keeping the previous TLS files: ${error.message}`, { type: 'NexaWarning', code: 'NEXADB_TLS_FILES' });
      }
    }
    return this.#context;
  }

  #stamp() {
    return this.#files.map(stampOf).join();
  }

  /** @param {boolean} isReload */
  #load(isReload) {
    const [caFile, certFile, keyFile] = this.#files;
    const [ca, cert, key] = this.#files.map(read);
    try {
      if (isReload && ca !== undefined) checkCertificates(caFile, ca, false);
      if (isReload && cert !== undefined) checkCertificates(certFile, cert, true);
      // OpenSSL compares a key only with a certificate of the same algorithm.
      if (cert !== undefined && !new X509Certificate(cert).checkPrivateKey(createPrivateKey(key))) {
        throw new Error(`${keyFile} is not the key of ${certFile}`);
      }
      return createSecureContext({ minVersion: 'TLSv1.3', ciphers: CIPHERS, ca, cert, key });
    } catch (cause) {
      throw new ConfigurationError(`Cannot use ${this.#files.filter(Boolean).join(', ')}: ${cause.message}`, { cause });
    }
  }
}

module.exports = { TlsFiles };
