"""CAs, and the certificates of nodes and users that they sign, created with openssl."""

import os
import ssl
import subprocess
import time

HOSTS = "IP:127.0.0.1,DNS:localhost"
NODE_HOSTS = "DNS:localhost,IP:127.0.0.1,IP:::1"  # raftkv puts these into every node certificate


def openssl(*words):
    return subprocess.run(["openssl", *map(str, words)], check=True, capture_output=True).stdout


def _make(certificate, key, name, days, issuer, extensions, curve="P-256", options=()):
    words = [word for extension in extensions for word in ("-addext", extension)]
    if issuer:
        words += ["-CA", issuer.certificate, "-CAkey", issuer.key]
    openssl(
        "req", "-x509", "-newkey", "ec", "-pkeyopt", f"ec_paramgen_curve:{curve}", "-nodes",
        "-subj", f"/CN={name}", "-days", days, "-keyout", key, "-out", certificate, *words, *options,
    )  # fmt: skip


class Authority:
    def __init__(self, directory, name="authority", issuer=None, days=60, options=()):
        self.certificate = directory / f"{name}.crt"
        self.key = directory / f"{name}.key"
        extensions = ["basicConstraints=critical,CA:TRUE", "keyUsage=critical,keyCertSign,cRLSign"]
        _make(self.certificate, self.key, name, days, issuer, extensions, options=options)

    def revoke(self, certificate, *options):
        """Adds a certificate to the CRL, and returns the CRL's path."""
        database, configuration, crl = (self.key.with_suffix(end) for end in (".index", ".cnf", ".crl"))
        database.touch()
        configuration.write_text(f"[ca]\ndefault_ca=ca\ndatabase={database}\ndefault_md=sha256\n")
        command = ["ca", "-config", configuration, "-cert", self.certificate, "-keyfile", self.key]
        openssl(*command, "-revoke", certificate)
        openssl(*command, "-gencrl", "-crldays", 7, "-out", crl, *options)
        return crl

    def sign(self, directory, name, usage="serverAuth,clientAuth", days=30, hosts=HOSTS, curve="P-256"):
        """Writes the three files that a node or a user has. Returns their directory."""
        directory.mkdir(parents=True, exist_ok=True)
        key = directory / "tls.key"
        extensions = ["basicConstraints=CA:FALSE", f"subjectAltName={hosts}"]
        extensions += [f"extendedKeyUsage={usage}"] if usage else []
        _make(directory / "tls.crt", key, name, days, self, extensions, curve)
        key.chmod(0o600)
        (directory / "ca.crt").write_bytes(self.certificate.read_bytes())
        return directory

    def sign_renewable(self, directory, name, usage, start, end, key=None):
        """Like sign(), with a serial number that marks it as renewable (src/tls/certificates/serial.c).
        `start` and `end` give its validity, in seconds from now. `key` is the file of a key to keep."""
        self.sign(directory, name, usage)
        if key:
            (directory / "tls.key").write_bytes(key.read_bytes())
        now, work = int(time.time()), directory / "signing"
        work.mkdir(exist_ok=True)
        (work / "index").write_text("")
        (work / "serial").write_text(f"726B01{now - 1:010X}{os.urandom(12).hex()}\n")
        (work / "ca.cnf").write_text(
            f"[ca]\ndefault_ca=ca\ndatabase={work}/index\nserial={work}/serial\nnew_certs_dir={work}\n"
            "default_md=sha256\npolicy=policy\ncopy_extensions=copy\n[policy]\ncommonName=supplied\n"
        )
        openssl(
            "req", "-new", "-key", directory / "tls.key", "-subj", f"/CN={name}", "-out", work / "request",
            "-addext", f"extendedKeyUsage={usage}", "-addext", f"subjectAltName={NODE_HOSTS}",
        )  # fmt: skip
        first, last = (time.strftime("%Y%m%d%H%M%SZ", time.gmtime(now + at)) for at in (start, end))
        openssl(
            "ca", "-batch", "-notext", "-config", work / "ca.cnf", "-startdate", first, "-enddate", last,
            "-cert", self.certificate, "-keyfile", self.key, "-in", work / "request",
            "-out", directory / "tls.crt",
        )  # fmt: skip
        return directory

    def copy_to(self, directory):
        """Writes the CA into a directory, in the layout that raftkvctl uses for a CA with which nodes sign.
        Returns the directory."""
        directory.mkdir()
        (directory / "ca.crt").write_bytes(self.certificate.read_bytes())
        (directory / "ca.key").write_bytes(self.key.read_bytes())
        (directory / "ca.key").chmod(0o640)
        return directory

    def user(self, directory, name="alice", **options):
        """An SSL context with a new client certificate."""
        return client_context(self.sign(directory / name, name, "clientAuth", **options))


def client_context(files, shown=True):
    context = ssl.create_default_context(cafile=files / "ca.crt")
    if shown:
        context.load_cert_chain(files / "tls.crt", files / "tls.key")
    return context
