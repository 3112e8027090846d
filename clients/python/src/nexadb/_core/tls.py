"""The TLS context of a client: only TLS 1.3, with verified certificates unless the options say otherwise."""

from __future__ import annotations

import logging
import os
import ssl
import threading
from pathlib import Path

from ..errors import ConfigurationError
from ..options import ClientOptions
from .certificates import check_certificates

log = logging.getLogger("nexadb")

_Stamp = tuple[int, int, int, int] | None


def _stamp(path: str | None) -> _Stamp:
    if path is None:
        return None
    try:
        status = os.stat(path)
    except OSError:
        return None
    return status.st_ino, status.st_size, status.st_mtime_ns, status.st_ctime_ns


class TlsFiles:
    """The TLS context of a client, which follows its CA, certificate and key files.

    The files are replaced as a set, and only by a usable one. A new connection costs one `stat` for
    each file. Rejected files are read again each time, because a certificate can become valid.

    There is no lock, which a fork could leave held: a context is stored together with its stamps,
    so the next connection corrects the result of a race.
    """

    def __init__(self, options: ClientOptions):
        self._options = options
        paths = options.tls_ca_file, options.tls_cert_file, options.tls_key_file
        # The process may change its working directory.
        self._paths = [os.path.abspath(path) if path else None for path in paths]
        self._loaded: tuple[list[_Stamp], ssl.SSLContext] | None = None
        self._rejected: list[_Stamp] | None = None

    def current(self) -> ssl.SSLContext | None:
        """The context for a new connection. Raises only if the files have never been usable."""
        if not self._options.tls:
            return None
        stamps, loaded = self._stamps(), self._loaded
        if loaded is not None and loaded[0] == stamps:
            return loaded[1]
        try:
            context = self._load(is_reload=loaded is not None)
        except (OSError, ValueError) as error:
            reason = f"a certificate or key cannot be used ({', '.join(filter(None, self._paths))}): {error}"
            if loaded is None:
                raise ConfigurationError(reason) from error
            if stamps == self._stamps():
                previous, self._rejected = self._rejected, stamps
                if previous != stamps:
                    log.warning("keeping the previous TLS files: %s", reason)
            return loaded[1]
        # Files that changed meanwhile are judged by the next connection.
        if loaded is not None and stamps != self._stamps():
            return loaded[1]
        self._loaded, self._rejected = (stamps, context), None
        return context

    def _stamps(self) -> list[_Stamp]:
        return [_stamp(path) for path in self._paths]

    def _load(self, *, is_reload: bool) -> ssl.SSLContext:
        ca_file, cert_file, key_file = self._paths
        if is_reload and ca_file:
            check_certificates(ca_file, is_chain=False)
        if is_reload and cert_file:
            check_certificates(cert_file, is_chain=True)
        context = ssl.create_default_context(cafile=ca_file)
        context.minimum_version = ssl.TLSVersion.TLSv1_3
        # Level 2 refuses RSA keys below 2,048 bits and SHA-1. Some builds of Python take a lower one from the system.
        if context.security_level < 2:
            context.set_ciphers("DEFAULT:@SECLEVEL=2")
        if self._options.tls_insecure:
            context.check_hostname = False
            context.verify_mode = ssl.CERT_NONE
        if self._options.tls_cert_file is not None:
            # OpenSSL would report a key that does not match.
            if key_file == cert_file and b"PRIVATE KEY-----" not in Path(cert_file or "").read_bytes():
                raise ValueError("the file has no private key: append it to the certificate")
            # Without a password, OpenSSL would prompt for one at the terminal.
            context.load_cert_chain(cert_file or "", key_file, password="" if is_reload else None)
        return context


def name_to_verify(host: str) -> str:
    """The host name that a certificate has to contain. It has no zone, because zones are local to this machine."""
    return host.partition("%")[0]


class TlsStream:
    """TLS without a socket, so that one thread can read while another writes. Can be used by several threads."""

    def __init__(self, made: ssl.SSLContext, host: str):
        self._incoming, self._outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        self._stream = made.wrap_bio(self._incoming, self._outgoing, server_hostname=name_to_verify(host))
        self._lock = threading.Lock()

    def shake_hands(self, data: bytes) -> tuple[bool, bytes]:
        """Processes received bytes. Returns whether the handshake is complete, and the bytes to send."""
        self._incoming.write(data)
        try:
            self._stream.do_handshake()
        except ssl.SSLWantReadError:
            return False, self._outgoing.read()
        return True, self._outgoing.read()

    def encrypted(self, data: bytes) -> bytes:
        with self._lock:
            self._stream.write(data)
            return self._outgoing.read()

    def decrypted(self, data: bytes) -> bytes:
        """The decrypted content of `data`, which may be empty."""
        with self._lock:
            self._incoming.write(data)
            parts: list[bytes] = []
            while True:
                try:
                    part = self._stream.read(1 << 18)
                except ssl.SSLWantReadError:
                    break
                if not part:
                    break
                parts.append(part)
            return parts[0] if len(parts) == 1 else b"".join(parts)
