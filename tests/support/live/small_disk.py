"""Runs a command with a full 4 MB disk mounted at FOLDER.

    unshare -rm python small_disk.py FOLDER COMMAND...

The line `free` on stdin frees the disk. All other lines are passed to the command.
"""

import signal
import subprocess
import sys
from contextlib import suppress
from pathlib import Path


def main() -> None:
    folder, *command = sys.argv[1:]
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=4m", "tmpfs", folder], check=True)
    filled = Path(folder, "others")
    with filled.open("wb", buffering=0) as file:
        try:
            while True:
                file.write(bytes(4096))
        except OSError:
            pass
    process = subprocess.Popen(command, stdin=subprocess.PIPE)
    signal.signal(signal.SIGTERM, lambda *_: process.terminate())
    for line in iter(sys.stdin.buffer.readline, b""):
        if line.strip() == b"free":
            filled.unlink()
        else:
            with suppress(BrokenPipeError):
                process.stdin.write(line)
                process.stdin.flush()
    process.terminate()
    with suppress(BrokenPipeError):
        process.stdin.close()
    sys.exit(process.wait())


if __name__ == "__main__":
    main()
