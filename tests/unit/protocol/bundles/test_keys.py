"""Key files, public keys and signature checks."""

import errno
import os
import stat
from base64 import b64decode
from pathlib import Path

import pytest
from cryptography.hazmat.primitives.asymmetric.rsa import generate_private_key
from cryptography.hazmat.primitives.serialization import (
    BestAvailableEncryption,
    Encoding,
    NoEncryption,
    PrivateFormat,
    load_pem_private_key,
)

from dgorl.protocol.bundles.keys import UNSIGNED, KeyFileError, Roster, generate, load_key, make_key


def test_a_key_file_is_private_and_never_overwritten(tmp_path: Path) -> None:
    path = tmp_path / "r1.key"
    key = make_key(path)
    assert stat.S_IMODE(path.stat().st_mode) == 0o600
    assert load_key(path).public == key.public
    assert load_key(path).sign(b"x") == key.sign(b"x")
    assert len(b64decode(key.public)) == 32
    text = path.read_bytes()
    with pytest.raises(KeyFileError, match="exists"):
        make_key(path)
    assert path.read_bytes() == text


def test_a_key_is_private_whatever_the_umask(tmp_path: Path) -> None:
    before = os.umask(0)
    try:
        make_key(tmp_path / "r1.key")
    finally:
        os.umask(before)
    assert stat.S_IMODE((tmp_path / "r1.key").stat().st_mode) == 0o600


def test_a_key_is_not_written_through_a_symbolic_link(tmp_path: Path) -> None:
    (tmp_path / "link").symlink_to(tmp_path / "elsewhere")
    with pytest.raises(KeyFileError, match="exists"):
        make_key(tmp_path / "link")
    assert not (tmp_path / "elsewhere").exists()


def test_keys_others_can_read_are_refused(tmp_path: Path) -> None:
    path = tmp_path / "r1.key"
    make_key(path)
    path.chmod(0o640)
    with pytest.raises(KeyFileError, match="chmod 600"):
        load_key(path)


@pytest.mark.parametrize("kind", ["missing", "folder", "text", "rsa", "password"])
def test_an_invalid_key_file_is_refused(tmp_path: Path, kind: str) -> None:
    path = tmp_path / "k"
    private = load_pem_private_key(_pem(tmp_path), None)
    rsa = generate_private_key(65537, 2048)
    if kind == "folder":
        path.mkdir(mode=0o700)
    elif kind == "text":
        path.write_text("hello")
    elif kind == "rsa":
        path.write_bytes(rsa.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()))
    elif kind == "password":
        path.write_bytes(private.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, BestAvailableEncryption(b"x")))
    if path.is_file():
        path.chmod(0o600)
    with pytest.raises(KeyFileError, match=str(path)):
        load_key(path)


def _pem(folder: Path) -> bytes:
    make_key(folder / "other.key")
    return (folder / "other.key").read_bytes()


def test_a_roster_accepts_only_its_members_signatures() -> None:
    a, b, outsider = generate(), generate(), generate()
    roster = Roster("t", {"a": a.public, "b": b.public})
    assert roster.robots == ("a", "b")
    assert "a" in roster
    assert "c" not in roster
    assert roster.verify("a", a.sign(b"x"), b"x")
    for robot, signature, data in (
        ("a", b.sign(b"x"), b"x"), ("a", outsider.sign(b"x"), b"x"), ("a", a.sign(b"x"), b"y"),
        ("a", b"", b"x"), ("a", bytes(64), b"x"), ("a", bytes(63), b"x"), ("c", outsider.sign(b"x"), b"x"),
    ):  # fmt: skip
        assert not roster.verify(robot, signature, data)


def test_an_insecure_roster_accepts_unsigned_data() -> None:
    roster = Roster("t", {"a": None}, insecure=True)
    assert roster.verify("a", UNSIGNED.sign(b"x"), b"x")
    assert not roster.verify("a", generate().sign(b"x"), b"x")
    assert not roster.verify("c", b"", b"x")


@pytest.mark.parametrize("text", [None, "", "x", "AAAA", "é", "A" * 44, "A" * 64])
def test_an_invalid_public_key_is_refused(text: str | None) -> None:
    with pytest.raises(KeyFileError, match="robot `a`"):
        Roster("t", {"a": text})


def test_a_group_readable_key_is_accepted_only_as_a_systemd_credential(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    inside, outside = tmp_path / "credentials" / "key", tmp_path / "credentials-copy" / "key"
    key = make_key(inside)
    make_key(outside)
    (inside.parent / "link").symlink_to(outside)
    inside.chmod(0o440)
    outside.chmod(0o440)
    monkeypatch.setenv("CREDENTIALS_DIRECTORY", str(inside.parent))
    assert load_key(inside).public == key.public
    inside.chmod(0o444)
    for path in (inside, outside, inside.parent / "link"):
        with pytest.raises(KeyFileError, match="others can read"):
            load_key(path)


def test_a_full_disk_leaves_no_empty_key_file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def full(descriptor: int, mode: str) -> None:
        os.close(descriptor)
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

    monkeypatch.setattr(os, "fdopen", full)
    with pytest.raises(KeyFileError, match=tmp_path.name):
        make_key(tmp_path / "r1.key")
    assert not list(tmp_path.iterdir())
