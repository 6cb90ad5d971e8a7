"""Read UWB ranges and angles from a DW1000 or DW3000 board that prints lines of text.

    python text_uwb.py /dev/ttyUSB0 1782=r2 --preset arduino-dw1000 | dgorl agent --robot r1 --team team.yaml --stdin
    python text_uwb.py /dev/ttyACM0 0=r2 1=r3 --preset makerfabs
    python text_uwb.py /dev/ttyUSB0 a=r2 --pattern 'to (?P<id>[a-z]+): (?P<range>[0-9]+)' --unit mm
    python text_uwb.py /dev/ttyUSB0 7=person --pattern '(?P<id>[0-9]+),(?P<range>[^,]+),(?P<angle>[^,]+)' --clockwise

These firmwares measure only between tags and anchors. This driver has not been run on hardware.

arduino-dw1000 reads the DW1000Ranging examples of that library, which Makerfabs' ESP32 UWB boards also use:

    from: 1782     Range: 2.35 m     RX power: -71.20 dBm

An anchor of that library serves one tag, and forgets it when a second tag appears. So put the only tag on one robot,
and an anchor on each of up to four others. Run this driver on the tag's robot. It measures each anchor at 6 to 10 Hz.

An ID is the other board's short address. It is random at each start, unless you pass `false` as the third argument of
startAsAnchor and startAsTag. Give each board its own first two address bytes: 82:17:... then has the ID 1782. Leave
useRangeFilter off, because it delays the ranges.

makerfabs reads the AT firmware of Makerfabs' MaUWB boards, as their example sketches forward it:

    AT+RANGE=tid:1,mask:04,seq:63,range:(0,0,30,0,0,0,0,0),ancid:(-1,-1,2,-1,-1,-1,-1,-1)

This firmware gives each tag a time slot, so up to eight robots can each carry a tag and an anchor. The tags share 100
slots per second. Set their number on all boards, as AT+SETCAP=10,10 does for ten tags with slots of 10 ms.

Connect the driver to a tag. An ID is an anchor's number. Switch the reports on with AT+SETRPT=1, and the range filter
off with a 0 as the last value of AT+SETCFG. The sketches for firmware 1.1.6 need --baud 250000.

An anchor reports the ranges of all tags, which suits a gateway. Name each tag by its number:

    python text_uwb.py /dev/ttyACM0 0=a1 1=a2 2=a3 --preset makerfabs --tag 0=badge | dgorl agent --robot world ...

dwm3001cdk reads the CLI firmware of Qorvo's DWM3001CDK:

    [mac_address=0x0001, status="SUCCESS", distance[cm]=146]

Connect the driver to the initiator. An ID is a responder's address in hexadecimal. Start the session in a terminal
first, as with `RESPF -MULTI -ADDR=1 -PADDR=0` on a responder and `INITF -MULTI -ADDR=0 -PADDR=[1,2]` on the initiator.

With its UCI firmware, that board prints the address and the distance on two lines, which a copy of this driver must
join. A REYAX RYUW122 measures only on request: write AT+ANCHOR_SEND for each peer in turn, and match the answer
+ANCHOR_RCV. An Ai-Thinker BU03 sends binary frames, so copy linktrack.py for it.

A --pattern is a regular expression with the groups `id` and `range`. Both may be lists with commas. Without `id`, the
position in the list is the ID. The bits of an optional hexadecimal `mask` say which entries are valid. The group
`tag` holds the ID for --tag.

The optional group `angle` reads a radio that measures the angle of arrival. Zero must be straight ahead, or else set
`bearings.offset`. A radio with two antennas cannot tell front from back, so set `bearings.mirrored` for it.
"""

from __future__ import annotations

import argparse
import re
import sys
import time
from collections.abc import Iterable, Iterator, Mapping
from itertools import count
from math import inf, isfinite, nan, pi
from typing import TYPE_CHECKING

from feeder import (
    Line,
    LineReader,
    add_angle_options,
    bearing_line,
    find_peer,
    make_parser,
    parse_arguments,
    range_line,
    read_serial,
    send,
    warn_once,
)

if TYPE_CHECKING:
    from serial import Serial

PRESETS = {
    "arduino-dw1000": (r"from: (?P<id>(?:0[xX])?[0-9A-Fa-f]{1,4})\s+Range: (?P<range>\S+) m\b", "m"),
    "makerfabs": (
        r"AT\+RANGE=tid:(?P<tag>\d+),mask:(?P<mask>\w+),seq:\d+,range:\((?P<range>[^)]*)\)"
        r"(?:,rssi:\([^)]*\))?(?:,ancid:\((?P<id>[^)]*)\))?$",
        "cm",
    ),
    "dwm3001cdk": (r'mac_address=(?P<id>0x[0-9A-Fa-f]+), status="SUCCESS", distance\[cm\]=(?P<range>-?\d+)[,\]]', "cm"),
}
"""The pattern of each firmware, and the unit of its ranges."""
METERS = {"m": 1.0, "cm": 0.01, "mm": 0.001}
RADIANS = {"deg": pi / 180, "rad": 1.0}
SILENCE_S = 5.0


def normalize(radio_id: str) -> str:
    """Return an ID in uppercase and without 0x or leading zeros, which some firmwares print and others omit."""
    return radio_id.strip().upper().removeprefix("0X").lstrip("0") or "0"


def ranges_in(match: re.Match[str]) -> list[tuple[str, float, float]]:
    """Return the ID, the range and the angle or NaN of each valid entry of a line, in the line's own units.

    Raises ValueError for a damaged line.
    """
    groups = match.groupdict()
    ranges = [float(text) for text in (groups["range"] or "").split(",")]
    ids = groups["id"].split(",") if groups.get("id") else map(str, range(len(ranges)))
    mask = int(groups.get("mask") or "-1", 16)
    angles = map(float, groups["angle"].split(",")) if groups.get("angle") else [nan] * len(ranges)
    entries = enumerate(zip(map(normalize, ids), ranges, angles, strict=True))
    return [entry for slot, entry in entries if mask >> slot & 1 and 0 < entry[1] < inf]


def measurements(
    lines: Iterable[str | None],
    pattern: re.Pattern[str],
    unit: str,
    peers: Mapping[str, str],
    angle_scale: float = RADIANS["deg"],
    senders: Mapping[str, str] | None = None,
) -> Iterator[Line]:
    """Yield the measurements in the lines that match the pattern. None stands for a time without any line.

    ``angle_scale`` converts an angle to counterclockwise radians. ``senders`` maps the IDs of tags to their names.
    """
    tags = set[str | None]()
    matched_at = valid_at = time.monotonic()
    for line in lines:
        stamp, matches = time.time(), list(pattern.finditer(line or ""))
        if matches:
            matched_at = time.monotonic()
        elif time.monotonic() - matched_at >= SILENCE_S:
            warn_once("No line matches. Check the preset or pattern, --baud, and that another board is in range.")
        for match in matches:
            tags.add(tag := match.groupdict().get("tag"))
            if len(tags) > 1 and not senders:
                sys.exit(
                    "This board reports the ranges of several tags, so it is an anchor. Connect to a tag instead, "
                    "or use --tag."
                )
            tag = normalize(tag or "")
            if senders and tag not in senders:
                warn_once(f"Ignoring the unlisted tag {tag}. To use it, add --tag {tag}=NAME.")
                continue
            sender: Line = {"from": senders[tag]} if senders else {}
            try:
                found = ranges_in(match)
            except ValueError:
                warn_once("Ignoring lines whose values cannot be read.")
                continue
            if found:
                valid_at = time.monotonic()
            elif time.monotonic() - valid_at >= SILENCE_S:
                warn_once("Leaving out ranges that are not positive. Check the antenna delay and the anchors.")
            for radio_id, value, angle in found:
                if peer := find_peer(peers, radio_id):
                    yield range_line(stamp, peer, value * METERS[unit]) | sender
                    if isfinite(angle) and abs(angle * angle_scale) <= 2 * pi:
                        yield bearing_line(stamp, peer, angle * angle_scale) | sender
                    elif isfinite(angle):
                        warn_once("Leaving out angles of more than a full turn. Check --angle-unit.")


def range_pattern(text: str) -> re.Pattern[str]:
    try:
        pattern = re.compile(text)
    except re.error as error:
        raise argparse.ArgumentTypeError(f"not a regular expression: {error}") from error
    if "range" not in pattern.groupindex:
        raise argparse.ArgumentTypeError("the pattern needs a group for the range, such as (?P<range>[0-9.]+)")
    return pattern


def named_tag(text: str) -> tuple[str, str]:
    radio_id, _, name = text.rpartition("=")
    if not radio_id or not name:
        raise argparse.ArgumentTypeError(f"{text!r} is not a tag. Write each tag as ID=NAME.")
    return normalize(radio_id), name


def main() -> None:
    parser = make_parser(__doc__, "The serial port, such as /dev/ttyUSB0.")
    format_options = parser.add_mutually_exclusive_group(required=True)
    format_options.add_argument("--preset", choices=PRESETS, help="The board's firmware.")
    format_options.add_argument("--pattern", type=range_pattern, help="A regular expression for another firmware.")
    parser.add_argument("--unit", choices=METERS, help="The unit of the ranges (default: that of the preset, or m).")
    parser.add_argument("--angle-unit", choices=RADIANS, default="deg", help="The unit of the angles (default: deg).")
    add_angle_options(parser)
    parser.add_argument("--baud", type=int, default=115200, help="The speed of the serial port.")
    text = "A tag whose ranges this board reports, for a gateway. Repeat it for each tag."
    parser.add_argument("--tag", type=named_tag, action="append", default=[], metavar="ID=NAME", help=text)
    options, peers = parse_arguments(parser, normalize)
    if options.baud <= 0:
        parser.error("--baud must be positive, such as 115200.")
    pattern, unit = PRESETS.get(options.preset, (options.pattern, "m"))
    if options.tag and (options.sender or "tag" not in re.compile(pattern).groupindex):
        parser.error("--tag needs a preset or pattern with the group `tag`, and no --from. For one tag, use --from.")
    angle_scale = RADIANS[options.angle_unit] * (-1.0 if options.clockwise else 1.0)

    def read(port: Serial) -> Iterator[Line]:
        reader = LineReader(port, ends_at_return=True)
        lines = (reader.read(time.monotonic() + SILENCE_S) for _ in count())
        return measurements(lines, re.compile(pattern), options.unit or unit, peers, angle_scale, dict(options.tag))

    send(read_serial(options.source, read, options.baud), options.antenna, options.sender)


if __name__ == "__main__":
    main()
