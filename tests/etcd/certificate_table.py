"""Certificates of many kinds, each with its own CAs, and whether etcd accepts them."""

import datetime
import functools
import ipaddress
import ssl
from types import SimpleNamespace

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, ed448, ed25519
from cryptography.x509.name import _ASN1Type
from cryptography.x509.oid import ExtendedKeyUsageOID as Usage, NameOID

from lib.certificates import openssl

PEM = serialization.Encoding.PEM
LOCAL = [x509.IPAddress(ipaddress.ip_address("127.0.0.1")), x509.DNSName("localhost")]
CA, NO_CA = x509.BasicConstraints(True, None), x509.BasicConstraints(False, None)


def critical(extension):
    return extension, True


def raw(identifier, value):
    return x509.UnrecognizedExtension(x509.ObjectIdentifier(identifier), bytes.fromhex(value))


def key_usage(*wanted):
    names = "digital_signature content_commitment key_encipherment data_encipherment key_agreement"
    names += " key_cert_sign crl_sign encipher_only decipher_only"
    return x509.KeyUsage(**{name: name in wanted for name in names.split()})


def usages(*wanted):
    return x509.ExtendedKeyUsage(wanted)


def name_of(*common_names, kind=None):
    return x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, name, kind) for name in common_names])


@functools.cache
def rsa_key(bits):
    """Generates the key with openssl. Newer versions of the package cryptography load keys below 1024 bits,
    but do not generate them."""
    return serialization.load_pem_private_key(openssl("genrsa", bits), None)


def issue(subject, issuer, *extensions, key=None, days=(-1, 9), issuer_name=None):
    """Creates a certificate. `issuer` is an earlier result of this function, or None for a self-signed
    certificate."""
    made = SimpleNamespace(name=subject, key=key or ec.generate_private_key(ec.SECP256R1()))
    issuer = issuer or made
    start, end = (datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(day) for day in days)
    builder = x509.CertificateBuilder(
        issuer_name or issuer.name, subject, made.key.public_key(), x509.random_serial_number()
    )
    builder = builder.not_valid_before(start).not_valid_after(end)
    for extension in extensions:
        builder = builder.add_extension(*(extension if isinstance(extension, tuple) else (extension, False)))
    is_edwards = isinstance(issuer.key, (ed25519.Ed25519PrivateKey, ed448.Ed448PrivateKey))
    made.pem = builder.sign(issuer.key, None if is_edwards else hashes.SHA256()).public_bytes(PEM)
    return made


def key_pem(made):
    return made.key.private_bytes(PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())


class Table:
    """A row has the trusted CAs and the chain that is presented. Its `client` and `server` are a part of the
    message with which raftkv refuses the chain in that role, or None if raftkv accepts it."""

    def __init__(self, directory):
        self.directory, self.rows, self.count = directory, {}, 0
        for part in (issuers, intermediates, purposes, constraints, algorithms):
            part(self)
        self.authorities = directory / "ca.crt"
        trusted = b"".join(ca.pem for row in self.rows.values() for ca in row.trusted)
        damaged = self.ca().pem.replace(b"\n-----END", b"!\n-----END")  # etcd skips a damaged CA
        self.authorities.write_bytes(damaged + trusted + damaged[:100])

    def new_name(self):
        self.count += 1
        return name_of(f"CA {self.count}")

    def ca(self, *extensions, issuer=None, name=None, basic=CA, **options):
        basics = [critical(basic)] if basic else []
        return issue(name or self.new_name(), issuer, *basics, *extensions, **options)

    def leaf(self, issuer, *extensions, name=name_of("leaf"), hosts=LOCAL, **options):
        names = [x509.SubjectAlternativeName(hosts)] if hosts else []
        return issue(name, issuer, *names, *extensions, **options)

    def add(self, title, trusted, chain, refusal=None, **sides):
        """Adds a row. With portable=False, etcd's verdict depends on the version of Go."""
        file = self.directory / f"{len(self.rows)}.pem"
        file.write_bytes(b"".join(made.pem for made in chain) + key_pem(chain[0]))
        row = {"client": refusal, "server": refusal, "portable": True} | sides
        self.rows[title] = SimpleNamespace(trusted=trusted, file=file, **row)

    def simple(self, title, *extensions, ca=None, refusal=None, sides=(), **options):
        ca = ca or self.ca()
        self.add(title, [ca], [self.leaf(ca, *extensions, **options)], refusal, **dict(sides))

    def signed_again(self, made, issuer, *options):
        """Signs a certificate again with the openssl command, for properties that only this command
        creates."""
        own, signer, result = (self.directory / name for name in ("own.pem", "signer.pem", "result.pem"))
        own.write_bytes(made.pem)
        signer.write_bytes(issuer.pem + key_pem(issuer))
        words = ["-CA", signer, "-CAkey", signer, "-set_serial", 2, *options]
        openssl("x509", "-in", own, "-out", result, *words)
        return SimpleNamespace(**vars(made) | {"pem": result.read_bytes()})


def issuers(table):
    untrusted = "untrusted CA"
    table.simple("plain")
    table.simple("critical names", critical(x509.SubjectAlternativeName(LOCAL)), hosts=[])
    ca = table.ca()
    table.simple("subject of its CA", NO_CA, ca=ca, name=ca.name)
    ca = table.ca()
    table.add("subject of its CA, self-signed", [ca], [table.leaf(None, name=ca.name)], untrusted)
    first = table.ca()
    second, third = table.ca(name=first.name), table.ca(name=first.name)
    table.add("first of two CAs of one name", [first, second], [table.leaf(first)])
    table.add("second of two CAs of one name", [], [table.leaf(second)])
    table.add("third CA of that name", [], [table.leaf(third)], untrusted)
    table.add("third CA of that name, presented", [], [table.leaf(third), third], untrusted)
    old = table.ca(days=(-9, -1))
    table.add("renewed CA", [old, table.ca(name=old.name, key=old.key)], [table.leaf(old)])
    table.simple("expired CA", ca=table.ca(days=(-9, -1)), refusal="CA of the other side has expired")
    table.simple("expired", days=(-9, -1), refusal="certificate of the other side has expired")
    table.simple("not valid yet", days=(1, 9), refusal="is not valid yet")
    ca = table.ca(x509.SubjectKeyIdentifier(b"1"))
    table.simple("wrong key identifier", x509.AuthorityKeyIdentifier(b"2", None, None), ca=ca)
    ca = table.ca()
    identifier = x509.AuthorityKeyIdentifier(None, [x509.DirectoryName(ca.name)], 1)
    table.simple("wrong serial of the CA", identifier, ca=ca)
    ca = table.ca(name=name_of("Encoded"))
    table.simple("issuer in lower case", ca=ca, issuer_name=name_of("encoded"), refusal=untrusted)
    printable = name_of("Encoded", kind=_ASN1Type.PrintableString)
    table.simple("issuer in another encoding", ca=ca, issuer_name=printable, refusal=untrusted)
    pinned = table.leaf(None, NO_CA, name=table.new_name())
    table.add("self-signed and trusted", [pinned], [pinned])
    pinned = table.leaf(table.ca(), name=table.new_name())
    table.add("trusted without its CA", [pinned], [pinned])
    no_ca = "may not sign"
    table.simple("CA:FALSE", ca=table.ca(basic=NO_CA), refusal=no_ca)
    ca = table.ca(key_usage("key_cert_sign"), basic=None)
    table.simple("CA without basic constraints", ca=ca, refusal=no_ca)
    table.simple("CA without keyCertSign", ca=table.ca(key_usage("digital_signature")), refusal=no_ca)
    ca = table.ca()
    key = table.directory / "old.key"
    key.write_bytes(key_pem(ca))
    version_1 = "-x509v1" if ssl.OPENSSL_VERSION_INFO >= (3, 2) else "-x509"
    ca.pem = openssl("req", "-new", version_1, "-config", "/dev/null", "-key", key, "-subj", "/CN=Version 1")
    certificate = x509.load_pem_x509_certificate(ca.pem)
    assert certificate.version == x509.Version.v1
    ca.name = certificate.subject
    table.simple("CA of version 1", ca=ca)


def intermediates(table):
    def chain(title, root=None, refusal=None, **options):
        root = root or table.ca()
        middle = table.ca(issuer=root, **options)
        table.add(title, [root], [table.leaf(middle), middle], refusal)

    chain("intermediate")
    chain("expired intermediate", days=(-9, -1), refusal="CA of the other side has expired")
    chain("intermediate that is no CA", basic=NO_CA, refusal="may not sign")
    chain("intermediate without basic constraints", basic=None, refusal="may not sign")
    chain("path length 0", table.ca(basic=x509.BasicConstraints(True, 0)), "more intermediate CAs")
    chain("path length 1", table.ca(basic=x509.BasicConstraints(True, 1)))
    root = table.ca()
    chain("intermediate with the subject of the root", root, name=root.name)
    root = table.ca(basic=x509.BasicConstraints(True, 0))
    chain("path length 0, with the subject of the root", root, "more intermediate CAs", name=root.name)
    root = table.ca()
    upper = table.ca(issuer=root)
    lower = table.ca(issuer=upper)
    table.add("disordered chain", [root], [table.leaf(lower), table.ca(), root, upper, lower])
    table.add("missing intermediate", [], [table.leaf(lower), lower], "untrusted CA")
    expired = table.ca(issuer=root, name=upper.name, key=upper.key, days=(-9, -1))
    table.add("expired and renewed intermediate", [], [table.leaf(upper), expired, upper])
    middle = table.ca(issuer=table.ca())
    table.add("trusted intermediate", [middle], [table.leaf(middle)])
    root = table.ca(days=(-9, -1))
    middle = table.ca(issuer=root)
    table.add("trusted intermediate of an expired root", [root, middle], [table.leaf(middle)])
    one, other = table.ca(), table.ca()
    loop = [table.ca(issuer=b, name=a.name, key=a.key) for a, b in ((one, other), (other, one))]
    table.add("CAs that sign each other", [], [table.leaf(one), *loop], "untrusted CA")


def purposes(table):
    both = usages(Usage.SERVER_AUTH, Usage.CLIENT_AUTH)
    for names in ("key_encipherment data_encipherment", "content_commitment", "key_cert_sign"):
        table.simple(f"key usage {names}", critical(key_usage(*names.split())), both, key=rsa_key(2048))
    table.simple("any usage", usages(Usage.ANY_EXTENDED_KEY_USAGE))
    table.simple("only for servers", usages(Usage.SERVER_AUTH), sides={"client": "clientAuth"})
    table.simple("only for clients", usages(Usage.CLIENT_AUTH), sides={"server": "serverAuth"})
    table.simple("only for email", usages(Usage.EMAIL_PROTECTION), refusal="is not for")
    table.simple("step-up", usages(x509.ObjectIdentifier("2.16.840.1.113730.4.1")), refusal="is not for")
    table.simple("CA for servers", both, ca=table.ca(usages(Usage.SERVER_AUTH)), sides={"client": "excludes"})
    table.simple("CA for clients", both, ca=table.ca(usages(Usage.CLIENT_AUTH)), sides={"server": "excludes"})
    table.simple("CA for any usage", both, ca=table.ca(usages(Usage.ANY_EXTENDED_KEY_USAGE)))
    for_email = raw("2.16.840.1.113730.1.1", "03020520")
    table.simple("Netscape type", for_email)
    unknown = "unsupported critical extension"
    table.simple("critical type", critical(raw("2.16.840.1.113730.1.1", "030206c0")), refusal=unknown)
    table.simple("unknown extension", raw("1.2.3.4", "0500"))
    table.simple("unknown critical extension", critical(raw("1.2.3.4", "0500")), refusal=unknown)
    table.simple("CA with that", ca=table.ca(critical(raw("1.2.3.4", "0500"))), refusal=unknown)
    table.simple("critical OCSP no check", critical(x509.OCSPNoCheck()), refusal=unknown)
    table.simple("path length of no CA", raw("2.5.29.19", "3003020100"))
    identifier = critical(x509.SubjectKeyIdentifier(b"1"))
    table.simple("critical key identifier", identifier, refusal="malformed", sides={"portable": False})
    table.simple("unprintable name", name=name_of("a_b", kind=_ASN1Type.PrintableString), refusal="malformed")
    table.simple("two common names", name=name_of("Users", "alice"))
    mismatch = {"server": "does not match the host"}
    table.simple("other host", hosts=[x509.DNSName("example.org")], sides=mismatch)
    table.simple("host only in the common name", name=name_of("127.0.0.1"), hosts=[], sides=mismatch)
    table.simple("address as a host name", hosts=[x509.DNSName("127.0.0.1")], sides=mismatch)
    table.simple("address in IPv6 form", hosts=[x509.IPAddress(ipaddress.ip_address("::ffff:127.0.0.1"))])


def constraints(table):
    def limited(title, permitted, excluded, *hosts, refusal=None, is_critical=True):
        ca = table.ca((x509.NameConstraints(permitted, excluded), is_critical))
        table.simple(title, ca=ca, name=name_of("a.example.net"), hosts=[LOCAL[0], *hosts], refusal=refusal)

    def network(text):
        return [x509.IPAddress(ipaddress.ip_network(text))]

    host, mail, uri = x509.DNSName, x509.RFC822Name, x509.UniformResourceIdentifier
    domain, violates = "example.org", "name constraints"
    limited("permitted host", [host(domain)], None, host("a.EXAMPLE.org"), host(domain))
    limited("common name outside of the domain", [host(domain)], None)
    limited("host that is not permitted", [host(domain)], None, host("badexample.org"), refusal=violates)
    limited("only below the domain", [host(".example.org")], None, host(domain), refusal=violates)
    limited("excluded host", None, [host(domain)], host("a.example.org"), refusal=violates)
    limited("permitted address", network("127.0.0.0/8"), None)
    limited("address that is not permitted", network("10.0.0.0/8"), None, refusal=violates)
    limited("excluded address", None, network("127.0.0.0/24"), refusal=violates)
    limited("permitted mailbox", [mail("a@example.org")], None, mail("a@example.org"))
    limited("other mailbox", [mail("a@example.org")], None, mail("b@example.org"), refusal=violates)
    limited("permitted URI", [uri(domain)], None, uri("spiffe://example.org:1/a"))
    limited("excluded URI", None, [uri(domain)], uri("spiffe://a.example.org/a"), refusal=violates)
    subjects = [x509.DirectoryName(name_of("other"))]
    limited("constraint on subjects", subjects, None, is_critical=False)
    limited("critical constraint on subjects", subjects, None, refusal="unsupported critical extension")

    root = table.ca()
    policy = x509.CertificatePolicies([x509.PolicyInformation(x509.ObjectIdentifier("1.2.3"), None)])
    middle = table.ca(policy, x509.PolicyConstraints(0, None), issuer=root)
    table.add("required policy", [root], [table.leaf(middle, policy), middle])
    table.add("missing policy", [], [table.leaf(middle), middle], "lacks the policy", portable=False)


def algorithms(table):
    keys = {"RSA 1024": rsa_key(1024), "Ed25519": ed25519.Ed25519PrivateKey.generate()}
    keys |= {curve.name: ec.generate_private_key(curve) for curve in (ec.SECP384R1(), ec.SECP521R1())}
    for title, key in keys.items():
        table.simple(title, key=key)
        table.simple(f"CA with {title}", ca=table.ca(key=key))
    table.simple("CA with P-224", ca=table.ca(key=ec.generate_private_key(ec.SECP224R1())))
    table.simple("Ed448", key=ed448.Ed448PrivateKey.generate(), refusal="")
    table.simple("CA with Ed448", ca=table.ca(key=ed448.Ed448PrivateKey.generate()), refusal="size of key")
    ca = table.ca(key=rsa_key(768))
    table.simple("CA with RSA 768", ca=ca, refusal="size of key", sides={"portable": False})
    root = table.ca()
    middle = table.ca(issuer=root, key=ec.generate_private_key(ec.SECP256K1()))
    table.add("intermediate with secp256k1", [root], [table.leaf(middle), middle], "size of key")

    ca, weak = table.ca(key=rsa_key(2048)), "weak or unsupported signature"
    pss = "-sigopt rsa_padding_mode:pss -sigopt rsa_pss_saltlen:"
    signatures = {"-sha512": None, f"{pss}digest": None, f"{pss}max": weak}
    signatures |= dict.fromkeys(["-md5", "-sha1", "-sha224", "-sha3-256"], weak)
    for options, refusal in signatures.items():
        table.add(options, [ca], [table.signed_again(table.leaf(None), ca, *options.split())], refusal)
    root = table.ca(key=rsa_key(2048))
    table.simple("root that is signed with SHA-1", ca=table.signed_again(root, root, "-sha1"))
