"""CAs, and the certificates of nodes and users that they sign, created with openssl."""

import ssl
import subprocess

HOSTS = "IP:127.0.0.1,DNS:localhost"


def openssl(*words):
    subprocess.run(["openssl", *map(str, words)], check=True, capture_output=True)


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
        extensions = ["basicConstraints=critical,CA:TRUE"]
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

    def user(self, directory, name="alice", **options):
        """An SSL context with a new client certificate."""
        return client_context(self.sign(directory / name, name, "clientAuth", **options))


def client_context(files, shown=True):
    context = ssl.create_default_context(cafile=files / "ca.crt")
    if shown:
        context.load_cert_chain(files / "tls.crt", files / "tls.key")
    return context
