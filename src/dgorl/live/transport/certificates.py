"""Derives the certificates for mutual TLS from a team's signing keys, so that a team needs no certificate authority.

Each public key of the team file becomes a trust anchor. A verifier reads only the subject and the key of an anchor, so
every machine can sign all anchors itself. Its own certificate is issued by the anchor of its own key.
"""

from base64 import b64encode
from collections.abc import Iterable
from datetime import UTC, datetime

from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from dgorl.live.transport.network import MEMBER, Certificates
from dgorl.protocol.bundles.keys import Key, public_key

VALIDITY = datetime(1970, 1, 1, tzinfo=UTC), datetime(9999, 12, 31, tzinfo=UTC)
"""A certificate is valid at any time, because a robot may boot without a clock."""


def derive_certificates(key: Key, trusted: Iterable[str]) -> Certificates:
    """Return the certificates of the machine with this private key. It accepts the ``trusted`` base64 public keys."""
    anchors = b"".join(_certify(public, subject=public, issuer=public, signer=key) for public in trusted)
    own = _certify(key.public, subject=MEMBER, issuer=key.public, signer=key)
    private = key.private.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    return Certificates(*(b64encode(text).decode() for text in (anchors, own, private)))


def _certify(public: str, subject: str, issuer: str, signer: Key) -> bytes:
    """Return a PEM certificate for a base64 public key. It is a trust anchor if its subject is its issuer."""
    draft = x509.CertificateBuilder(_name(issuer), _name(subject), public_key(subject, public), 1, *VALIDITY)
    draft = draft.add_extension(x509.BasicConstraints(ca=subject == issuer, path_length=None), critical=True)
    return draft.sign(signer.private, None).public_bytes(Encoding.PEM)


def _name(text: str) -> x509.Name:
    return x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, text)])
