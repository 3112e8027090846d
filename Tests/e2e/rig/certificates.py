"""Certificates for one test run, made with the openssl command; none is ever kept."""
import ssl
import subprocess
import time
from pathlib import Path

EC = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]


def openssl(*arguments: str):
    done = subprocess.run(["openssl", *arguments], capture_output=True, text=True, timeout=30)
    assert done.returncode == 0, done.stderr


class Authority:
    """Signs certificates: `ca` is its own, a PEM file, signed by `parent` or by itself."""

    def __init__(self, directory: Path, name: str = "ca", parent: "Authority | None" = None, kind: list[str] = EC):
        self.directory, self.name = Path(directory), name
        self.ca, self.key = self.directory / f"{name}.pem", self.directory / f"{name}.key"
        openssl("req", "-x509", *kind, "-keyout", str(self.key), "-out", str(self.ca), "-days", "2", "-subj", f"/CN={name}",
                "-addext", "keyUsage=critical,keyCertSign,cRLSign", *(["-CA", str(parent.ca), "-CAkey", str(parent.key)] if parent else []))

    def sign(self, name: str, names: str = "IP:127.0.0.1,DNS:localhost", days: int = 2, kind: list[str] = EC,
             digest: str = "sha256", usages: str = "serverAuth,clientAuth", mask: str = "utf8only") -> tuple[Path, Path]:
        """A certificate for these names, and its key. With negative `days` it has expired.
        `mask` is OpenSSL's `string_mask`, which chooses the type of the common name."""
        certificate, key = self.directory / f"{self.name}-{name}.pem", self.directory / f"{self.name}-{name}.key"
        request, extensions = certificate.with_suffix(".csr"), certificate.with_suffix(".ext")
        extensions.write_text(f"subjectAltName={names}\nkeyUsage=critical,digitalSignature\nextendedKeyUsage={usages}\n"
                              "subjectKeyIdentifier=hash\nauthorityKeyIdentifier=keyid\n")
        settings = certificate.with_suffix(".req")
        settings.write_text(f"[req]\ndistinguished_name=names\nstring_mask={mask}\n[names]\n")
        openssl("req", *kind, "-config", str(settings), "-keyout", str(key), "-out", str(request), "-subj", f"/CN={name}")
        openssl("x509", "-req", "-in", str(request), "-CA", str(self.ca), "-CAkey", str(self.key), "-CAcreateserial", "-out",
                str(certificate), "-days", str(days), f"-{digest}", "-extfile", str(extensions))
        return certificate, key

    def renew(self, identity: tuple[Path, Path]) -> tuple[Path, Path]:
        """A certificate for the key and names of one that any authority's `sign` has returned."""
        old, key = identity
        certificate = self.directory / f"{self.name}-{old.name}"
        openssl("x509", "-req", "-in", str(old.with_suffix(".csr")), "-CA", str(self.ca), "-CAkey", str(self.key), "-CAcreateserial",
                "-out", str(certificate), "-days", "2", "-extfile", str(old.with_suffix(".ext")))
        return certificate, key

    def sign_from(self, name: str, start: float, seconds: int = 864_000) -> tuple[Path, Path]:
        """As `sign`, valid from `start` in Unix seconds. In OpenSSL 3.0 only `ca` takes a start date."""
        first, last = (time.strftime("%Y%m%d%H%M%SZ", time.gmtime(each)) for each in (start, start + seconds))
        certificate, key = self.sign(name)
        index, settings = certificate.with_suffix(".index"), certificate.with_suffix(".cnf")
        index.write_text("")
        settings.write_text(f"[ca]\ndefault_ca=own\n[own]\ndatabase={index}\nnew_certs_dir={self.directory}\nrand_serial=yes\n"
                            "default_md=sha256\npolicy=any\n[any]\ncommonName=optional\n")
        openssl("ca", "-batch", "-notext", "-config", str(settings), "-cert", str(self.ca), "-keyfile", str(self.key), "-in",
                str(certificate.with_suffix(".csr")), "-out", str(certificate), "-extfile", str(certificate.with_suffix(".ext")),
                "-startdate", first, "-enddate", last)
        return certificate, key

    def context(self, identity: tuple[Path, Path] | None = None) -> ssl.SSLContext:
        """What a client that trusts this authority alone needs; as strict as Python is by itself from 3.13 on."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.verify_flags |= ssl.VERIFY_X509_STRICT
        context.load_verify_locations(self.ca)
        if identity:
            context.load_cert_chain(*identity)
        return context


def options(identity, *more):
    return ["--tls-cert", str(identity[0]), "--tls-key", str(identity[1]), *more]
