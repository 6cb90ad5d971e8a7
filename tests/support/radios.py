"""Mock radios that answer on a pseudo-terminal as the vendors' firmware does."""

import os
import select
import shlex
import threading
import tty
from typing import Self

LEC_LINE = b"DIST,3,AN0,1151,5.00,8.00,2.25,6.44,AN1,0CA8,0.00,8.00,2.25,6.50,AN2,111C,5.00,0.00,2.25,3.24\r\n"


class SerialDevice:
    """A device behind the serial port ``path``. Subclasses react to input and to the passing of time."""

    def __init__(self) -> None:
        self._device, self._port = os.openpty()
        tty.setraw(self._port)
        os.set_blocking(self._device, False)
        self.path = os.ttyname(self._port)
        self._stop = threading.Event()
        self._thread = threading.Thread(target=self._run)

    def __enter__(self) -> Self:
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._stop.set()
        self._thread.join()
        os.close(self._device)
        os.close(self._port)

    def write(self, data: bytes) -> None:
        if select.select([], [self._device], [], 0)[1]:
            os.write(self._device, data)

    def receive(self, data: bytes) -> None:
        pass

    def idle(self) -> None:
        pass

    def _run(self) -> None:
        while not self._stop.is_set():
            if select.select([self._device], [], [], 0.01)[0]:
                self.receive(os.read(self._device, 1024))
            self.idle()


class Esp32(SerialDevice):
    """The console of Espressif's FTM example.

    ``outcomes`` maps an SSID to a distance, or to "fails", "times out" or "is late". A late session finishes only when
    the next command has been sent.
    """

    def __init__(self, outcomes: dict[str, float | str]) -> None:
        super().__init__()
        self._outcomes, self._input, self._late = outcomes, b"", b""

    def receive(self, data: bytes) -> None:
        *commands, self._input = (self._input + data).split(b"\n")
        for command in commands:
            self.write(self._late + b"\x1b[0;32mftm> \x1b[0m" + command + b"\r\n")
            self._late = b""
            match self._outcomes.get(shlex.split(command.decode())[-1]):
                case None:
                    self.write(b"I (1) ftm_station: No matching AP found\r\n")
                case "fails":
                    self.write(
                        b"I (1) ftm_station: FTM procedure with Peer(18:fe:34:72:50:c9) failed! (Status - 3)\r\n"
                    )
                    self.write(b"E (1) ftm_station: FTM procedure failed!\r\n")
                case "times out":
                    self.write(b"E (1) ftm_station: FTM procedure timed out!\r\n")
                case "is late":
                    self._late = self._result(99.0)
                case meters:
                    self.write(self._result(float(meters)))

    @staticmethod
    def _result(meters: float) -> bytes:
        return (
            b"W (2) wifi:FTM session ends with 15 valid readings out of 16, Avg raw RTT: 49.2 nSec, Avg RSSI: -41\r\n"
            b"\x1b[0;32mI (2) ftm_station: Estimated RTT - 33 nSec, Estimated Distance - %.2f meters\x1b[0m\r\n"
            % meters
        )


class Dwm1001(SerialDevice):
    """A tag with the PANS firmware. In its shell, `lec` toggles the output and an empty line repeats a command."""

    def __init__(self, *, in_shell: bool = False, is_streaming: bool = False) -> None:
        super().__init__()
        self.in_shell, self.is_streaming = in_shell, is_streaming
        self._input, self._last_command = b"", b"lec" if in_shell else b""
        self._requests = 0

    def receive(self, data: bytes) -> None:
        for byte in data:
            self._input += bytes([byte])
            if self.in_shell and byte == ord("\r"):
                self._run_command(self._input.strip() or self._last_command)
            elif not self.in_shell and self._input.endswith(b"\r\r"):
                self.in_shell, self._input = True, b""
                self.write(b"\r\nDWM1001 TWR Real Time Location System\r\n\r\ndwm> ")
            elif not self.in_shell and self._input.endswith(b"\x0c\x00"):
                self._answer_location()

    def idle(self) -> None:
        if self.is_streaming:
            self.write(LEC_LINE)

    def _run_command(self, command: bytes) -> None:
        self._input, self._last_command = b"", command
        self.write(command + b"\r\ndwm> ")
        if command == b"lec":
            self.is_streaming = not self.is_streaming
        elif command == b"quit":
            self.in_shell = self.is_streaming = False

    def _answer_location(self) -> None:
        """The range grows by 10 mm with every second request; the requests in between get the same result again."""
        millimeters = 6440 + 10 * (self._requests // 2)
        self._input, self._requests = b"", self._requests + 1
        anchor = b"\x51\x11" + millimeters.to_bytes(4, "little") + b"\x64" + bytes(13)
        self.write(b"\x40\x01\x00\x41\x0d" + bytes(13) + b"\x49\x15\x01" + anchor)


class LinkTrack(SerialDevice):
    """A module that sends the same bytes again and again."""

    def __init__(self, data: bytes) -> None:
        super().__init__()
        self._data = data

    def idle(self) -> None:
        self.write(self._data)


def node_frame(frame_type: int, modules: list[tuple[int, int, int]]) -> bytes:
    """Return a LinkTrack frame. Each module is a role, a number and a range in millimeters; its RSSI is -79 dBm.

    In the frame type 7 of a LinkTrack AOA, its angle is -30°.
    """
    header_size, record_size = {4: (119, 13), 5: (21, 7), 7: (21, 11)}[frame_type]
    rest = (-3000).to_bytes(2, "little", signed=True) * (frame_type == 7) + b"\xa0\x9e"
    records = b"".join(
        (bytes([role, number]) + millimeters.to_bytes(3, "little") + rest).ljust(record_size, b"\x00")
        for role, number, millimeters in modules
    )
    length = header_size + len(records) + 1
    header = (bytes([0x55, frame_type]) + length.to_bytes(2, "little")).ljust(header_size - 1, b"\x55")
    body = header + bytes([len(modules)]) + records
    return body + bytes([sum(body) % 256])
