"""A text file is read in its own encoding, or refused with the cause."""

from pathlib import Path

import pytest

from dgorl.errors import LogError
from dgorl.io.input_files import open_text, read_text

UNICODE = ["utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be", "utf-32"]
FORMS = ["robots: [{}]", "seed: 1\n# {} ±5°\n", "t;from;to;range\r\n" + 30 * "0,5;r1;{0};4,25\r\n"]


@pytest.fixture
def path(tmp_path: Path) -> Path:
    return tmp_path / "file"


@pytest.mark.parametrize("encoding", [*UNICODE, "cp1252"])
@pytest.mark.parametrize("name", ["r2", "é", "Ü1", "ÅÄÖ", "Œil_€"])
def test_short_texts_keep_their_names(path: Path, name: str, encoding: str) -> None:
    for text in (form.format(name) for form in FORMS):
        path.write_bytes(text.encode(encoding))
        assert read_text(path) == text.replace("\r", "")


@pytest.mark.parametrize("encoding", UNICODE)
@pytest.mark.parametrize("zeros", [0, 4096])
def test_a_cut_at_any_byte_of_the_last_row_keeps_the_rows_above(path: Path, encoding: str, zeros: int) -> None:
    above = "t,from,to,range\n1,Ü1,田中,3\n"
    whole = f"{above}2,Ü1,田中,4\n".encode(encoding)
    for length in range(len(above.encode(encoding)), len(whole)):
        path.write_bytes(whole[:length] + bytes(zeros))
        with open_text(path, may_be_cut=True) as file:
            assert file.read().startswith(above)


@pytest.mark.parametrize("text", ["team: Café", 100_000 * "1,a,b\n" + "2,a,Café\n"], ids=["last", "late"])
def test_a_first_accent_that_the_detection_misses_is_refused(path: Path, text: str) -> None:
    path.write_bytes(text.encode("cp1252"))
    with pytest.raises(LogError, match=r"Caf'.*UTF-8") as caught:
        read_text(path)
    assert caught.value.line == len(text.splitlines())


def test_a_cut_in_the_middle_of_a_table_is_refused(path: Path) -> None:
    path.write_bytes(("t,from,to\n" + 200 * "1,r1,Ü1\n" + "2,r1,Ü").encode()[:-1] + "\n3,r1,Ü1\n".encode())
    with pytest.raises(LogError, match="UTF-8"), open_text(path, may_be_cut=True) as file:
        file.read()


@pytest.mark.parametrize("text", ["", "\n", "a", "{}", "{}\n", "1,a\n" + 500 * "\0" + "2,a\n"], ids=len)
def test_tiny_files_and_a_hole_of_zeros_are_utf_8(path: Path, text: str) -> None:
    path.write_text(text, "utf-8")
    assert read_text(path) == text
