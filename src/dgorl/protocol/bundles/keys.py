"""Ed25519 signing keys. Each robot keeps its private key in a file, and the team file lists the public keys."""

import os
from base64 import b64decode, b64encode
from binascii import Error as Base64Error
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Protocol

from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey, Ed25519PublicKey
from cryptography.hazmat.primitives.serialization import (
    Encoding,
    NoEncryption,
    PrivateFormat,
    PublicFormat,
    load_pem_private_key,
)

from dgorl.errors import DgorlError, OutputError
from dgorl.measurements import WORLD

PUBLIC_BYTES = 32
OWNER = b"Robot: "
"""The prefix of the optional first line of a key file, which names the robot."""


class KeyFileError(DgorlError):
    """A key cannot be created, read or used."""


class Signer(Protocol):
    """Signs data on behalf of one robot."""

    @property
    def public(self) -> str | None:
        """The public key in base64, as in the team file, or None if nothing is signed."""

    def sign(self, data: bytes) -> bytes:
        """Return the signature of the data."""


class Key:
    """A robot's private key. ``robot`` is the owner's name, if the key file states it."""

    def __init__(self, private: Ed25519PrivateKey, robot: str | None = None) -> None:
        self.private = private
        self.robot = robot

    @property
    def public(self) -> str:
        """The public key in base64."""
        return b64encode(self.private.public_key().public_bytes(Encoding.Raw, PublicFormat.Raw)).decode()

    def sign(self, data: bytes) -> bytes:
        """Return the 64-byte Ed25519 signature of the data."""
        return self.private.sign(data)


class _Unsigned:
    public = None

    def sign(self, data: bytes) -> bytes:
        return b""


UNSIGNED: Signer = _Unsigned()
"""The signer for teams with ``insecure: true``. Its signatures are empty."""


class Roster:
    """The robots of a team with their public keys, and the ``beacons`` that they may measure, which include tags."""

    def __init__(
        self, team: str, keys: Mapping[str, str | None], *, insecure: bool = False, beacons: Iterable[str] = ()
    ) -> None:
        """Build a roster from a mapping of robot names to base64 public keys.

        Raises KeyFileError for a missing or invalid key, unless the team is insecure.
        """
        self.team = team
        self.insecure = insecure
        self.robots = tuple(sorted(keys))
        self.passive = frozenset(beacons := tuple(beacons))
        """The beacons and tags, in whose names the gateway may measure."""
        self.members = tuple(dict.fromkeys(name for name in (*self.robots, *beacons) if name != WORLD))
        self._names, self._members = frozenset(self.robots), frozenset(self.members)
        self._keys = {} if insecure else {robot: public_key(robot, key) for robot, key in keys.items()}
        self.public_keys = {robot: key for robot, key in keys.items() if key}
        """The keys in base64. An insecure team may have none."""

    def __contains__(self, robot: object) -> bool:
        return robot in self._names

    def is_robot(self, name: str) -> bool:
        """Return whether the name belongs to an agent that is neither a tag nor the gateway."""
        return name in self._names and name != WORLD and name not in self.passive

    def measurable(self, name: str) -> bool:
        """Return whether the name belongs to a robot, a beacon or a tag of the team."""
        return name in self._members

    def verify(self, robot: str, signature: bytes, data: bytes) -> bool:
        """Return whether ``robot`` signed the data. In an insecure team, the signature must be empty."""
        if self.insecure:
            return robot in self._names and not signature
        key = self._keys.get(robot)
        if key is None:
            return False
        try:
            key.verify(signature, data)
        except InvalidSignature:
            return False
        return True


def public_key(robot: str, text: str | None) -> Ed25519PublicKey:
    """Decode a robot's base64 public key from the team file. Raises KeyFileError if it is missing or invalid."""
    try:
        raw = b64decode(text or "", validate=True)
    except Base64Error, ValueError:
        raw = b""
    if len(raw) != PUBLIC_BYTES:
        what = "has no key" if text is None else "its key is not 32 bytes in base64"
        raise KeyFileError(f"robot `{robot}`: {what}; `dgorl keys --robot {robot} --out {robot}.key` makes one")
    return Ed25519PublicKey.from_public_bytes(raw)


def generate() -> Key:
    """Return a new key without writing a file."""
    return Key(Ed25519PrivateKey.generate())


def make_key(path: Path, robot: str | None = None) -> Key:
    """Create a key and write it atomically to a new PEM file with mode 0600.

    If ``robot`` is given, the first line of the file names it. Raises KeyFileError if the file exists or cannot be
    written.
    """
    from dgorl.io.output_files import new_path  # An agent only reads keys, and must stay small.

    private = Ed25519PrivateKey.generate()
    text = private.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    if robot is not None:
        text = OWNER + robot.encode() + b"\n" + text
    try:
        with new_path(path, remedy="a key is never overwritten, so move it or choose another file") as temporary:
            descriptor = os.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
            with os.fdopen(descriptor, "wb") as file:
                file.write(text)
    except OutputError as error:
        raise KeyFileError(str(error)) from error
    return Key(private, robot)


def _is_systemd_credential(path: Path) -> bool:
    """Return whether systemd supplied the file. It grants access through an ACL, which shows as mode 0440."""
    folder = os.environ.get("CREDENTIALS_DIRECTORY", "")
    return Path(folder).is_absolute() and path.resolve().parent == Path(folder).resolve()


def load_key(path: Path) -> Key:
    """Read a private key. Raises KeyFileError if the file is missing, open to other users, or not an Ed25519 key."""
    try:
        mode = path.stat().st_mode
        text = path.read_bytes()
    except OSError as error:
        raise KeyFileError(f"{path}: cannot be read: {error.strerror}; `dgorl keys` makes a key") from error
    forbidden = 0o037 if _is_systemd_credential(path) else 0o077
    if os.name == "posix" and mode & forbidden:
        raise KeyFileError(f"{path}: others can read this key (mode {mode & 0o777:o}); `chmod 600 {path}`")
    try:
        private = load_pem_private_key(text, None)
    except (ValueError, TypeError, UnsupportedAlgorithm) as error:
        raise KeyFileError(f"{path}: not a private key in PEM without a password") from error
    if not isinstance(private, Ed25519PrivateKey):
        raise KeyFileError(f"{path}: not an Ed25519 key; `dgorl keys` makes one")
    first = text.partition(b"\n")[0]
    return Key(private, first.removeprefix(OWNER).decode("utf-8", "replace") if first.startswith(OWNER) else None)
