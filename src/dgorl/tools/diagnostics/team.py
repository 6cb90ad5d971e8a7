"""Diagnoses a live team from its network traffic: missing robots, and differing files, keys, versions or clocks."""

import socket
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterator, Mapping
from dataclasses import dataclass
from math import isfinite
from statistics import median

from dgorl.estimate import ReasonCode, Status
from dgorl.estimator.output.reasons import explain_stop
from dgorl.findings import Finding, note, ok, problem, warning
from dgorl.live.clocks.maps import ENTRY_SIGMA
from dgorl.live.clocks.peer_clocks import TOLERANCE_S
from dgorl.live.team_file import TeamFile
from dgorl.live.telemetry.observer import Observer, Seen
from dgorl.live.telemetry.report import describe_lateness
from dgorl.live.telemetry.site_maps import SHARE_ONE_MAP, describe_different_maps, identify_map
from dgorl.live.telemetry.snapshot import clocks_ahead
from dgorl.live.transport.network import WITHOUT_ENCRYPTION
from dgorl.protocol.bundles.envelope import Reason
from dgorl.sensing.corrections import describe_unknown_names
from dgorl.sensing.faults import FIX, RADIO, SILENT, SILENT_ADVICE
from dgorl.tools.diagnostics.beacons import coincident_beacons

AREA = "network"
CLOCKS = "clocks"
CLOCK_TOLERANCE_S = 0.1
"""Shared clocks must agree within this many seconds, including the network delay."""
CLOCK_WARNING_S = 60.0
"""A team clock that differs from this machine's by more than this many seconds causes a warning."""
PRESENCE_DELAY_S = 2.5
"""A robot whose last message is at most this many seconds old is not reported as having left the network.

It may have started so recently that its presence is not yet announced.
"""
SYNCHRONIZATION_S = 3.0
"""Two robots in range of each other normally synchronize their clocks within this many seconds."""
STALE_ODOMETRY_S = 5.0
"""If a robot's newest odometry is this many seconds old at every peer, the delay arises on that robot.

Forwarding between agents (gossip) is much faster.
"""
SILENT_ESTIMATOR_S = 3.0
"""An agent that sends other messages is reported once its next estimate is overdue by this many seconds."""
LOSSY = 0.3
"""A link that loses more than this fraction of messages causes a warning."""
CONNECT_TIMEOUT_S = 1.0
"""The timeout in seconds for a test connection."""

SHARE_ONE_FILE = "copy one team.yaml to all robots, and restart their agents or reload them with `kill -HUP PID`"
ADVICE = {
    Reason.VERSION: "the two machines use different data formats; upgrade dgorl on the older one",
    Reason.CONFIGURATION: SHARE_ONE_FILE,
    Reason.SIGNATURE: "a sender signs with a key that is not in team.yaml; see `dgorl keys --show`",
    Reason.TEAM: "messages of another team arrive under this team's Zenoh keys",
    Reason.SENDER: "a sender uses another robot's name; check which machines are on this network",
    Reason.OWN: "another machine runs under this robot's name; stop one of the two agents",
    Reason.UNKNOWN: "a robot that is not in team.yaml sends to this team",
    Reason.RATE: "a sender exceeds the rate limit; check which machines are on this network",
    Reason.TOO_LARGE: "a sender transmits invalid messages; check which machines are on this network",
    Reason.MALFORMED: "a sender transmits invalid messages; check which machines are on this network",
    Reason.CONFLICT: "a copy of a journal is in use; do not copy journals or restore them from backups",
    Reason.ENDED: (
        "another machine runs or ran under this robot's name; stop that machine's agent, and the robot then rejoins"
    ),
    "bad line": "the agent refuses lines of its sensors, for their format or their time; its log gives the reason",
    "journal": "its journal cannot be written; its log gives the reason",
}
"""Advice for each reason for rejecting a message that never occurs in a sound team.

Others are normal on lossy links.
"""


@dataclass(frozen=True)
class Heard:
    """What ``dgorl doctor`` observed while it listened to a team's network for ``seconds``.

    ``now`` is the time on this machine's clock. ``present`` holds the names on the network, and ``nameless`` counts the
    participants whose names are invalid. The ``mismatched`` robots answer only with the opposite ``transport.encrypt``.
    """

    team: TeamFile
    watch: Observer
    present: Collection[str]
    now: float
    seconds: float
    nameless: int = 0
    mismatched: Collection[str] = ()


def diagnosis(heard: Heard, knock: Callable[[str], str] | None = None) -> tuple[Finding, ...]:
    """Return all findings about a live team.

    ``knock`` tries to connect to a network endpoint and describes the result.
    """
    return tuple(_all(heard, knock or probe_endpoint))


def _all(heard: Heard, knock: Callable[[str], str]) -> Iterator[Finding]:
    team, robots = heard.team, heard.watch.robots
    if team.insecure:
        what = f"team {team.team} does not sign its messages, so anyone on the network can inject data"
        yield note(AREA, what, "create keys with `dgorl keys`, as in docs/how-to/raspberry-pi.md")
    elif not team.transport.encrypt:
        what = f"team {team.team} does not encrypt its messages, so anyone on the network can read its positions"
        yield note(AREA, what, "remove `encrypt: false` once no robot, router or custom transport needs it")
    there = [robot for robot in robots if robot in heard.present or robots[robot].epoch is not None]
    if not there and not heard.mismatched:
        yield _team_unreachable(heard)
    for robot, seen in robots.items():
        yield _describe_present(heard, robot, seen) if robot in there else _missing(heard, robot, knock)
    for name in sorted({*heard.present, *heard.watch.strangers} - set(robots)):
        yield problem(AREA, f"{name} is on the network but not in {team.path}", "add it to `robots`, or stop its agent")
    if nameless := heard.nameless or int(heard.watch.nameless > 0):
        what = f"network participants whose names are not valid robot names: {nameless}"
        yield problem(AREA, what, "check which machines are on this network")
    yield from _files(heard)
    if different := describe_different_maps(heard.watch.site_maps(heard.now), identify_map(team.configuration)):
        yield problem(AREA, different, SHARE_ONE_MAP)
    for robot in there:
        yield from _message_problems(heard, robots[robot])
        yield from _own_reports(heard, robots[robot])
        yield from _late_estimates(heard, robots[robot])
    if unlinked := [robot for robot in there if _is_unlinked(robots[robot])]:
        what = f"no measurement links {', '.join(unlinked)} to any peer"
        yield warning(
            RADIO, what, "if the robots are within reach, check that their radios' ranges arrive at the agents"
        )
    for name in heard.watch.silent_radios(heard.now):
        yield warning(RADIO, f"{name}: its radio {SILENT}", SILENT_ADVICE)
    yield from (warning(FIX, fault.what, fault.advice) for fault in heard.watch.wrong_fixes(heard.now))
    for name, status in heard.watch.stopped(heard.now).items():
        yield warning("world pose", *explain_stop(status, name))
    yield from coincident_beacons(team.configuration)
    yield from (warning("config", what, "") for what in describe_unknown_names(team.configuration, team.robots))
    yield from _lateness(heard, there)
    yield from _clocks(heard)


def _team_unreachable(heard: Heard) -> Finding:
    network = heard.team.transport
    if network.multicast:
        advice = f"check that this network passes multicast ({network.group}) from the robots, or set `addresses`"
    else:
        advice = "check that this machine can reach the robots, and that the addresses in team.yaml are correct"
    return problem(AREA, f"this machine receives no messages from team {heard.team.team}", advice)


def _describe_present(heard: Heard, robot: str, seen: Seen) -> Finding:
    if seen.epoch is not None:
        told = ""
        if seen.latest is not None:
            told = f", dgorl {seen.latest.bulletin.version}, {1e3 * seen.latest.report.tick_s:.1f} ms per update"
        silent = heard.now - seen.last_seen
        if robot not in heard.present and silent > PRESENCE_DELAY_S:
            what = f"{robot} has left the network; its last message came {silent:.1f} s ago"
            return problem(AREA, what, "its agent stopped or its link failed; see its log")
        return ok(AREA, f"{robot} is on the network{told}")
    if Reason.SIGNATURE in seen.rejected:
        what = f"{robot} is on the network, but signs with a key that differs from the one in {heard.team.path}"
        return problem(
            AREA,
            what,
            (f"compare that key with the output of `dgorl keys --show --robot {robot} --out FILE` on the robot"),
        )
    if seen.rejected:
        reason = seen.rejected.most_common(1)[0][0]
        what = f"{robot} is on the network, but its messages are rejected: {seen.details[reason]}"
        return problem(AREA, what, ADVICE.get(reason, "see its log"))
    what = f"{robot} is on the network, but was silent for {heard.seconds:g} s"
    return problem(AREA, what, "its agent hangs or the network is congested; listen longer with --seconds")


def _missing(heard: Heard, robot: str, knock: Callable[[str], str]) -> Finding:
    if robot in heard.mismatched:
        return _describe_mismatch(heard, robot)
    seen_by = sorted(
        other for other, seen in heard.watch.robots.items() if seen.latest and robot in seen.latest.report.present
    )
    if seen_by:
        what = f"this machine receives nothing from {robot}, but {robot} is connected to {', '.join(seen_by)}"
        return problem(AREA, what, "check the firewall and the route from it to this machine")
    address = heard.team.transport.addresses.get(robot)
    tried = f" ({knock(address)})" if address else ""
    advice = f"check that `dgorl agent --robot {robot}` is running on that robot, and read its log"
    return problem(AREA, f"{robot} is not on the network{tried}", advice)


def _describe_mismatch(heard: Heard, robot: str) -> Finding:
    if heard.team.transport.encrypt:
        what = f"{robot} cannot connect, because it does not encrypt its links"
        advice = f"remove {WITHOUT_ENCRYPTION} on {robot}, or upgrade dgorl there if it is older than 0.13.0"
        return problem(AREA, what, advice)
    what = f"{robot} cannot connect, because it encrypts its links and {heard.team.path} has `encrypt: false`"
    return problem(AREA, what, "give all machines the same `transport.encrypt`, and reload their agents")


def probe_endpoint(endpoint: str) -> str:
    """Try to connect to an endpoint such as ``tcp/10.0.0.1:7451``, and describe the result."""
    protocol, _, address = endpoint.partition("/")
    host, _, port = address.rpartition(":")
    if protocol not in ("tcp", "tls") or not port.isdigit():
        return f"{endpoint} cannot be tested, because it is not a TCP or TLS address"
    try:
        with socket.create_connection((host.strip("[]"), int(port)), CONNECT_TIMEOUT_S):
            return f"{endpoint} accepts connections, so its team, keys or encryption differ, or its agent hangs"
    except socket.gaierror:
        return f"{endpoint}: the host name is unknown"
    except TimeoutError:
        return f"{endpoint} does not answer; the machine may be off or behind a firewall"
    except ConnectionRefusedError:
        return f"{endpoint}: the machine answers, but no agent listens"
    except OSError as error:
        return f"{endpoint}: {error.strerror or error}"


def _files(heard: Heard) -> Iterator[Finding]:
    """Report the robots whose team file or version differs."""
    groups: dict[bytes, list[str]] = defaultdict(list)
    for robot, seen in heard.watch.robots.items():
        if seen.configuration is not None:
            groups[seen.configuration].append(robot)
    own = heard.team.configuration_hash
    others = {key: names for key, names in groups.items() if key != own}
    if groups and own not in groups and len(groups) == 1:
        what = f"{heard.team.path} on this machine differs from the team file of {', '.join(*groups.values())}"
        yield problem(AREA, what, "copy the robots' team file to this machine")
        return
    for key, names in sorted(others.items()):
        what = (
            f"{', '.join(names)}: a different team.yaml is in use (hash {key.hex()}, but {own.hex()} on this machine)"
        )
        yield problem(AREA, what, SHARE_ONE_FILE)
    if groups and not others:
        yield ok(AREA, f"all robots that sent messages use this team.yaml (hash {own.hex()})")
    versions = {seen.latest.bulletin.version for seen in heard.watch.robots.values() if seen.latest}
    if len(versions) > 1:
        yield warning(AREA, f"versions of dgorl differ: {', '.join(sorted(versions))}", "upgrade the older ones")


def _have_same_file(one: Seen, other: Seen) -> bool:
    """Return whether two robots may use the same team file. Otherwise, they reject all messages of each other."""
    return len({one.configuration, other.configuration} - {None}) < 2


def _message_problems(heard: Heard, seen: Seen) -> Iterator[Finding]:
    """Report whether one robot's messages are rejected, its agent keeps restarting, or two robots use its name."""
    if seen.has_duplicate:
        what = (
            f"two robots use the name {seen.robot}: their messages alternated {seen.turns} times in {heard.seconds:g} s"
        )
        yield problem(AREA, what, "stop one of the two agents, or give it a name and a key of its own in team.yaml")
    elif seen.returns > 1:
        what = f"{seen.robot} restarted {seen.returns} times in {heard.seconds:g} s"
        yield problem(AREA, what, "its agent keeps crashing; see its log")
    for reason, count in seen.rejected.items():
        if seen.epoch is not None and reason in ADVICE:
            what = f"this machine rejected {count} messages sent under the name {seen.robot}: {seen.details[reason]}"
            yield problem(AREA, what, ADVICE[reason])


def _is_unlinked(seen: Seen) -> bool:
    """Return whether a robot has the data of some peers, but neither a pose of any nor a measurement that links it."""
    peers = seen.latest.report.peers.values() if seen.latest else ()
    has_data = any(peer.reason_code is ReasonCode.NOT_LINKED for peer in peers)
    return has_data and all(peer.status is Status.ISOLATED for peer in peers)


def _own_reports(heard: Heard, seen: Seen) -> Iterator[Finding]:
    """Report the rejected input and the lossy links that a robot lists in its own status messages."""
    if seen.latest is None:
        return
    report = seen.latest.report
    before = Counter(seen.earlier.report.rejected if seen.earlier else {})
    for reason, count in report.rejected.items():
        grown = count - before[reason]
        what = f"{seen.robot} rejected {count} inputs since it started, {grown} of them during this check: {reason}"
        meaning = ADVICE.get(reason.partition(": ")[0])  # Some reasons end in a robot's name.
        if grown > 0 and meaning is not None:
            yield problem(AREA, what, meaning)
        else:
            yield note(AREA, what)
    lossy = [f"{robot} {100 * share:.0f} %" for robot, share in report.losses.items() if share > LOSSY]
    if lossy:
        advice = "the link is weak, so data arrives late or through other robots"
        yield warning(AREA, f"{seen.robot} loses many messages from: {', '.join(lossy)}", advice)
    compatible = {robot for robot, other in heard.watch.robots.items() if _have_same_file(seen, other)}
    unheard = sorted(set(report.present) & compatible - set(report.losses))
    if unheard:
        what = f"{seen.robot} accepts no messages from {', '.join(unheard)}, although they are on its network"
        yield warning(
            AREA, what, "unless another finding explains that, check whether those robots can reach it directly"
        )


def _late_estimates(heard: Heard, seen: Seen) -> Iterator[Finding]:
    """Report an agent that is overloaded, or whose estimates are late or have stopped."""
    configuration = heard.team.configuration
    lateness = max((each.lateness for each in seen.recent), default=0.0)
    what = describe_lateness(lateness, is_overloaded=any(each.report.overloaded for each in seen.recent))
    if configuration.distribution != "gossip":
        if what:
            yield note("load", f"{seen.robot}: {what}, as is usual with distributed optimization")
        return
    silent_s = seen.last_seen - max(seen.bulletin_at, seen.first)
    if not what and silent_s > configuration.period + SILENT_ESTIMATOR_S:
        what = f"the agent may be overloaded, because it has sent messages but no estimate for {silent_s:.0f} s"
    if what:
        advice = "do not steer on late poses; give it more CPU time, or use the settings that its log names"
        yield warning("load", f"{seen.robot}: {what}", advice)


def _lateness(heard: Heard, there: Collection[str]) -> Iterator[Finding]:
    """Report the robots that are on the network, but whose odometry has stopped or reaches all other robots late."""
    ahead = clocks_ahead(heard.team, heard.watch, heard.now)
    for robot in there:
        if (
            heard.team.configuration.clock != "estimated"
            and robot in ahead
            and abs(ahead[robot][0]) > CLOCK_TOLERANCE_S
        ):
            continue  # The clock check reports this robot.
        ages, grown = [], []
        for other, seen in heard.watch.robots.items():
            now, before = seen.latest, seen.earlier
            if other == robot or now is None or before is None or now is before or not seen.live(heard.now):
                continue
            if not _have_same_file(seen, heard.watch.robots[robot]):
                continue
            peer, earlier = now.report.peers.get(robot), before.report.peers.get(robot)
            if peer is not None and earlier is not None and isfinite(peer.age + earlier.age):
                ages.append(peer.age)
                grown.append((peer.age - earlier.age) / (now.bulletin.stamp - before.bulletin.stamp))
        if not ages or min(ages) < STALE_ODOMETRY_S:
            continue
        if median(grown) > 0.5:  # The age grows about as fast as time passes.
            what = f"odometry of {robot} has stopped: the newest that its peers have is {median(ages):.0f} s old"
            yield problem(AREA, what, "check its sensors and the program that feeds its agent")
        else:
            what = f"odometry of {robot} is stamped about {min(ages):.0f} s in the past, according to all peers"
            yield problem(CLOCKS, what, "the clock of its sensors is wrong; use the robot's system clock instead")


def _clocks(heard: Heard) -> Iterator[Finding]:
    ahead = clocks_ahead(heard.team, heard.watch, heard.now)
    if heard.team.configuration.clock == "estimated":
        yield from _check_estimates(heard, ahead)
        return
    if len(ahead) > 1:
        off = {robot: value for robot, (value, _) in ahead.items() if abs(value) > CLOCK_TOLERANCE_S}
        for robot, value in off.items():
            what = f"{robot}: its clock is {value:+.3f} s off the team's median"
            if heard.team.configuration.clock == "auto" and heard.team.configuration.distribution == "gossip":
                yield note(CLOCKS, f"{what}; agents correct more than {TOLERANCE_S:g} s, and learn a smaller delay")
            else:
                yield problem(
                    CLOCKS,
                    what,
                    "synchronize the clocks (NTP, PTP), or leave `clock` and `distribution` out of team.yaml",
                )
        if not off:
            spread = max(abs(value) for value, _ in ahead.values())
            yield ok(CLOCKS, f"clocks agree within {spread:.3f} s, judging by message timestamps")
    offsets = [seen.ahead for seen in heard.watch.robots.values() if seen.ahead is not None]
    if offsets and abs(median(offsets)) > CLOCK_WARNING_S:
        what = f"the team's clocks are {median(offsets):+.0f} s off this machine's"
        yield warning(CLOCKS, what, "set the clocks, or check whether old messages are being replayed")


def _check_estimates(heard: Heard, ahead: Mapping[str, tuple[float, float | None]]) -> Iterator[Finding]:
    for robot, seen in heard.watch.robots.items():
        if seen.latest is None:
            continue
        if robot not in ahead:
            what = f"{robot}: its clock is not synchronized yet"
            yield problem(CLOCKS, what, "it must exchange messages with the team for a few seconds")
            continue
        value, sigma = ahead[robot]
        said = f"{robot}: its clock is {value:+.3f} s ahead of the team's, ± {sigma or 0.0:.4f} s"
        if (sigma or 0.0) > ENTRY_SIGMA:
            yield warning(CLOCKS, said, "messages must pass in both directions, some within 100 ms")
        else:
            yield ok(CLOCKS, said)
    yield from _check_clocks(heard.watch.robots)


def _check_clocks(robots: Mapping[str, Seen]) -> Iterator[Finding]:
    """Report the peers whose clocks a robot has not synchronized."""
    for robot, seen in robots.items():
        now, before = seen.latest, seen.earlier
        if now is None or before is None:
            continue
        unplaced = sorted(set(now.report.present) & set(robots) - set(now.report.clocks))
        if not unplaced:
            continue
        what = f"{robot} cannot synchronize with the clock of {', '.join(unplaced)}"
        was_unplaced = set(unplaced) <= set(before.report.present) - set(before.report.clocks)
        if now.bulletin.stamp - before.bulletin.stamp >= SYNCHRONIZATION_S and was_unplaced:
            yield problem(CLOCKS, what, "messages must pass both ways, some within 100 ms; see losses and rejections")
        else:
            yield note(CLOCKS, f"{what} yet")
