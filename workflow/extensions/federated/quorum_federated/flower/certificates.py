"""Who is who. Server and sites know each other by certificates that they exchanged beforehand.

A certificate is `name.pem`, and its owner keeps the key `name.key` beside it. A site's key serves
both TLS and Flower's authentication of nodes, which needs a NIST curve such as P-384.
"""

import ssl
from collections.abc import Iterable
from contextlib import AbstractContextManager
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import load_pem_private_key

from quorum.core.errors import reading


def tls_context(protocol: int, certificate: Path, trusted: Iterable[Path]) -> ssl.SSLContext:
    """Return a context for mutual TLS, which trusts no authority but the `trusted` certificates.

    Raises:
        InputError: If a certificate or the key can't be read.
    """
    context = ssl.SSLContext(protocol)
    # The certificate itself is known, whatever its machine is called.
    context.check_hostname = False
    context.verify_mode = ssl.CERT_REQUIRED
    for path in trusted:
        with _reading(path):
            context.load_verify_locations(path)
    with _reading(f"{certificate} or its key"):
        context.load_cert_chain(certificate, certificate.with_suffix(".key"))
    return context


def read_public_key(certificate: Path) -> ec.EllipticCurvePublicKey:
    """Return the key in a site's certificate; an InputError if Flower can't use it."""
    with _reading(certificate):
        key = x509.load_pem_x509_certificate(certificate.read_bytes()).public_key()
        if not isinstance(key, ec.EllipticCurvePublicKey):
            raise ValueError("its key isn't an elliptic-curve key on a NIST curve, such as P-256")
    return key


def read_private_key(certificate: Path) -> ec.EllipticCurvePrivateKey:
    """Return the key beside a site's certificate; an InputError if Flower can't use it."""
    path = certificate.with_suffix(".key")
    with _reading(path):
        key = load_pem_private_key(path.read_bytes(), password=None)
        if not isinstance(key, ec.EllipticCurvePrivateKey):
            raise ValueError("it isn't an elliptic-curve key on a NIST curve, such as P-256")
    return key


def _reading(what: str | Path) -> AbstractContextManager[None]:
    return reading(
        what,
        "a certificate (.pem) and its key (.key, without a password), which identify a site or "
        "the server in federated training",
        "correct the path, or create both files as workflow/extensions/federated/README.md "
        "describes",
        (OSError, TypeError, ValueError),
    )
