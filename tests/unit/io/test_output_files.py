"""Output never replaces a user's file, and appears completely or not at all."""

import errno
import json
import os
import signal
from pathlib import Path

import pytest

from dgorl.errors import DgorlError, OutputError
from dgorl.io.output_files import (
    MANIFEST,
    STAGING_PREFIX,
    atomic_file,
    new_path,
    output_file,
    output_folder,
    unused_path,
)


def put(folder, files):
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)


def publish(folder, files, name="results", **options):
    with output_folder(folder, name, **options) as staging:
        put(staging, files)


def contents(folder):
    files = (path for path in folder.rglob("*") if path.is_file() and path.name != MANIFEST)
    return {path.relative_to(folder).as_posix(): path.read_text() for path in files}


def test_earlier_output_is_replaced_and_other_files_stay(tmp_path):
    publish(tmp_path, {"a": "1", "figures/old": "1", "gone/b": "1"})
    put(tmp_path, {"figures/photo": "mine"})
    publish(tmp_path, {"a": "2"})
    assert contents(tmp_path) == {"a": "2", "figures/photo": "mine"}
    assert sorted(path.name for path in tmp_path.iterdir()) == [MANIFEST, "a", "figures"]


@pytest.mark.parametrize("obstacle", ["sub/b", "sub", "sub/b/inner"])
def test_a_users_file_in_the_way_is_named_and_nothing_changes(tmp_path, obstacle):
    publish(tmp_path, {"a": "1"})
    put(tmp_path, {obstacle: "mine"})
    with pytest.raises(OutputError, match=f"{tmp_path / 'sub'}.*would overwrite"):
        publish(tmp_path, {"a": "2", "sub/b": "2"})
    assert contents(tmp_path) == {"a": "1", obstacle: "mine"}


def test_planned_files_are_checked_before_the_work_starts(tmp_path):
    put(tmp_path, {"a": "mine"})
    with pytest.raises(OutputError), output_folder(tmp_path, "results", planned=["a"]):
        pytest.fail("the work started")


def test_an_edited_file_is_neither_overwritten_nor_removed(tmp_path):
    publish(tmp_path, {"a": "1", "b": "1"})
    put(tmp_path, {"b": "2"})
    with pytest.raises(OutputError, match="/b: "):
        publish(tmp_path, {"b": "3"})
    publish(tmp_path, {"a": "3"})
    assert contents(tmp_path) == {"a": "3", "b": "2"}


def test_outputs_with_different_names_do_not_replace_each_other(tmp_path):
    publish(tmp_path, {"a": "1"}, "log")
    publish(tmp_path, {"b": "1"})
    with pytest.raises(OutputError):
        publish(tmp_path, {"a": "2"})
    publish(tmp_path, {"a": "3"}, "log")
    assert contents(tmp_path) == {"a": "3", "b": "1"}


def test_retained_files_stay_replaceable(tmp_path):
    publish(tmp_path, {"a": "1", "live/b": "1"})
    publish(tmp_path, {"a": "2"}, retain=["live/*"])
    assert contents(tmp_path) == {"a": "2", "live/b": "1"}
    publish(tmp_path, {"live/b": "3"})
    assert contents(tmp_path) == {"live/b": "3"}


@pytest.mark.parametrize("link", ["sub", "sub/a"])
def test_symbolic_links_inside_the_folder_are_never_followed(tmp_path, link):
    out = tmp_path / "out"
    publish(out, {"sub/a": "1"})
    (out / link).rename(tmp_path / "archive")
    (out / link).symlink_to(tmp_path / "archive")
    with pytest.raises(OutputError, match="would overwrite"):
        publish(out, {"sub/a": "2"})
    publish(out, {"b": "2"})
    assert (out / "sub/a").read_text() == "1"


def test_the_folder_itself_may_be_a_symbolic_link(tmp_path):
    (tmp_path / "disk").mkdir()
    (tmp_path / "out").symlink_to("disk")
    publish(tmp_path / "out", {"a": "1"})
    assert contents(tmp_path / "disk") == {"a": "1"}


def test_manifest_entries_outside_the_folder_are_ignored(tmp_path):
    out = tmp_path / "out"
    publish(out, {"a": "1"})
    put(tmp_path, {"a": "1"})
    manifest = json.loads((out / MANIFEST).read_text())
    files = manifest["outputs"]["results"]
    files["../a"] = files[str(tmp_path / "a")] = files["a"]
    (out / MANIFEST).write_text(json.dumps(manifest))
    publish(out, {"b": "2"})
    assert contents(tmp_path) == {"a": "1", "out/b": "2"}


@pytest.mark.parametrize(("text", "message"), [("[", "damaged"), ('{"version": 2}', "Upgrade DGORL")])
def test_an_unreadable_manifest_is_refused(tmp_path, text, message):
    put(tmp_path, {MANIFEST: text})
    with pytest.raises(OutputError, match=message):
        publish(tmp_path, {"a": "1"})


@pytest.mark.parametrize("writer", [output_file, new_path, atomic_file])
@pytest.mark.parametrize("is_wrapped", [False, True])
def test_a_full_disk_is_reported_and_leaves_nothing_behind(tmp_path, writer, is_wrapped):
    full = OSError(errno.ENOSPC, "No space left on device")
    wrapper = DgorlError("cannot be written")
    wrapper.__cause__ = full
    with pytest.raises(OutputError, match=r"new/deep: .*No space left"), writer(tmp_path / "new/deep/a") as path:  # noqa: PT012
        path.touch()
        raise wrapper if is_wrapped else full
    assert not list(tmp_path.iterdir())


@pytest.mark.parametrize("failing", range(4))
def test_a_failed_rename_restores_the_earlier_output(tmp_path, monkeypatch, failing):
    publish(tmp_path, {"a": "1", "sub/b": "1"})
    manifest, rename, calls = (tmp_path / MANIFEST).read_text(), Path.rename, iter(range(100))

    def flaky(source, target):
        if next(calls) == failing:
            raise OSError(errno.ENOSPC, "No space left on device")
        return rename(source, target)

    monkeypatch.setattr(Path, "rename", flaky)
    with pytest.raises(OutputError, match="No space left"):
        publish(tmp_path, {"a": "2", "other/c": "2"})
    assert contents(tmp_path) == {"a": "1", "sub/b": "1"}
    assert (tmp_path / MANIFEST).read_text() == manifest


def test_ctrl_c_during_the_renames_takes_effect_after_them(tmp_path, monkeypatch):
    publish(tmp_path, {"a": "1", "b": "1"})
    rename = Path.rename
    monkeypatch.setattr(Path, "rename", lambda *paths: (signal.raise_signal(signal.SIGINT), rename(*paths)))
    handler = signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        with pytest.raises(KeyboardInterrupt):
            publish(tmp_path, {"a": "2", "b": "2"})
    finally:
        signal.signal(signal.SIGINT, handler)
    assert contents(tmp_path) == {"a": "2", "b": "2"}


def test_staging_of_a_killed_process_is_removed_but_that_of_a_running_one_is_not(tmp_path):
    put(tmp_path, {f"{STAGING_PREFIX}killed/.in-use": ""})
    with output_file(tmp_path / "a") as running:
        publish(tmp_path, {"b": "1"})
        running.write_text("1")
    assert contents(tmp_path) == {"a": "1", "b": "1"}


def test_a_companion_file_is_protected_like_the_main_file(tmp_path):
    put(tmp_path, {"lab.png": "mine"})
    with pytest.raises(OutputError, match=r"lab\.png"), output_file(tmp_path / "lab.yaml") as path:
        put(path.parent, {"lab.yaml": "1", "lab.png": "1"})
    assert contents(tmp_path) == {"lab.png": "mine"}


def test_new_path_keeps_permissions_and_never_replaces(tmp_path):
    with new_path(tmp_path / "key") as path:
        path.touch(0o600)
    assert (tmp_path / "key").stat().st_mode & 0o777 == 0o600
    (tmp_path / "link").symlink_to("nowhere")
    for name in ("key", "link"):
        with pytest.raises(OutputError, match="already exists"), new_path(tmp_path / name):
            pytest.fail("the work started")
    assert unused_path(tmp_path / "link") == tmp_path / "link-2"


@pytest.mark.parametrize("exists", [False, True])
def test_new_path_creates_a_folder_that_no_command_replaces(tmp_path, exists):
    if exists:
        (tmp_path / "log").mkdir()
    with new_path(tmp_path / "log") as path:
        publish(path, {"a": "1"})
    assert os.listdir(tmp_path / "log") == ["a"]  # noqa: PTH208
