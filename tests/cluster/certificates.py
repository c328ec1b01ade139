"""Authorities, and the certificates of nodes and users that they sign, made by openssl."""

import ssl
import subprocess

HOSTS = "IP:127.0.0.1,DNS:localhost"


def openssl(*words):
    subprocess.run(["openssl", *map(str, words)], check=True, capture_output=True)


class Authority:
    def __init__(self, directory, name="authority"):
        self.certificate = directory / f"{name}.crt"
        self.key = directory / f"{name}.key"
        self._make(self.certificate, self.key, name, 1, "basicConstraints=critical,CA:TRUE")

    def _make(self, certificate, key, name, days, *extensions):
        words = [word for extension in extensions for word in ("-addext", extension)]
        if certificate != self.certificate:
            words += ["-CA", self.certificate, "-CAkey", self.key]
            words += ["-addext", "basicConstraints=CA:FALSE"]
        openssl(
            "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
            "-subj", f"/CN={name}", "-days", days, "-keyout", key, "-out", certificate, *words,
        )  # fmt: skip

    def sign(self, directory, name, usage="serverAuth,clientAuth", days=30):
        """Writes the three files that a node or a user has. Returns their directory."""
        directory.mkdir(parents=True, exist_ok=True)
        key = directory / "tls.key"
        extensions = [f"subjectAltName={HOSTS}", *([f"extendedKeyUsage={usage}"] if usage else [])]
        self._make(directory / "tls.crt", key, name, days, *extensions)
        key.chmod(0o600)
        (directory / "ca.crt").write_bytes(self.certificate.read_bytes())
        return directory

    def user(self, directory, name="alice", **options):
        """What a client needs for ssl, with a certificate of its own."""
        return client_context(self.sign(directory / name, name, "clientAuth", **options))


def client_context(files, shown=True):
    context = ssl.create_default_context(cafile=files / "ca.crt")
    if shown:
        context.load_cert_chain(files / "tls.crt", files / "tls.key")
    return context
