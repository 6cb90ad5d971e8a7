"""Reads the ``team.yaml`` of a live team: its robots, their public keys, the network and the estimator's settings.

All robots use the same file. Every message carries a hash of it, so that robots with different files reject each other.
"""

import json
from _blake2 import blake2b  # Importing hashlib would load a second copy of OpenSSL.
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from functools import cached_property
from pathlib import Path
from types import MappingProxyType
from typing import Any, Literal

from dgorl.configuration import (
    Configuration,
    has_surveyed_beacons,
    merge,
    overlay,
    roles_of,
    suggest_setting,
    supplied_settings,
)
from dgorl.errors import ConfigurationError, LogError, MeasurementError
from dgorl.io.setting_types import coerced
from dgorl.io.text import as_dict, nearest
from dgorl.io.yaml_files import YamlFile
from dgorl.live.gossip.messages import HASH_BYTES
from dgorl.live.transport.network import Network, read_network
from dgorl.measurements import LONGEST_NAME, WORLD, Start, start_priors, valid_agent_name
from dgorl.occupancy.setting import with_map_beside
from dgorl.protocol.bundles.keys import UNSIGNED, Key, KeyFileError, Roster, Signer, load_key, public_key
from dgorl.protocol.releases import DEFAULTS_1FB5A3D, without_input_settings
from dgorl.sensing.corrections import corrected_names

SETTINGS = tuple(as_dict(Configuration()))
KEYS = ("team", "robots", "watchers", "insecure", "substep", "transport", "start", "start_stamp", *SETTINGS)
MOST_ROBOTS = 1024

MOST_ESTIMATED = 64
"""The largest number of robots that one agent estimates. Larger teams must set ``neighbourhood``."""


@dataclass(frozen=True)
class TeamFile:
    """The contents of a team file. Relative paths in it start from the folder of ``path``."""

    team: str
    robots: Mapping[str, str | None]
    """The base64 public key of each agent. That is a robot, a tag with a computer, or the gateway ``world``."""
    insecure: bool = False
    """If true, nothing is signed or encrypted, and anyone on the network can read and inject measurements."""
    substep: float = 0.0
    """Shorter odometry rows are composed to this duration in seconds before they are sent. 0 turns this off."""
    configuration: Configuration = field(default_factory=Configuration)
    transport: Network = field(default_factory=Network)
    starts: Mapping[str, Start] = field(default_factory=lambda: MappingProxyType({}))
    """The known initial pose of each robot in a common frame."""
    path: Path = Path("team.yaml")
    watchers: Mapping[str, str] = field(default_factory=lambda: MappingProxyType({}))
    """The base64 public key of each machine that may receive the team's messages, but whose own count for nothing."""

    @staticmethod
    def read(path: Path) -> TeamFile:
        """Read and validate a team file. Raises ConfigurationError with the file and line of any problem."""
        try:
            return _Reader(path).team_file()
        except LogError as error:
            raise ConfigurationError(str(error)) from error

    def signer(self, robot: str, key: Path | None) -> Signer:
        """Load a robot's private key. Raises KeyFileError if it is missing or does not match the team file."""
        if self.insecure:
            return UNSIGNED
        if key is None:
            raise KeyFileError(f"{robot} needs its key: give --key FILE, or `insecure: true` in {self.path}")
        signer = load_key(key)
        if signer.public != self.robots[robot]:
            raise KeyFileError(f"{key}: not the key of {robot} in {self.path}")
        return signer

    @property
    def trusted_keys(self) -> frozenset[str]:
        """The base64 public keys of the machines that may have an encrypted link to the team."""
        return frozenset(key for key in (*self.robots.values(), *self.watchers.values()) if key)

    def network_for(self, signer: Signer) -> Network:
        """Return the ``transport`` section, with the certificates of a machine that has this private key."""
        if not (self.transport.needs_keys and isinstance(signer, Key)):
            return self.transport
        from dgorl.live.transport.certificates import derive_certificates  # It takes 5 MB, which other teams save.

        return replace(self.transport, certificates=derive_certificates(signer, sorted(self.trusted_keys)))

    def frame_of(self, agent: str) -> str:
        """Return the name in whose frame an agent reports. A tag has no heading, so it uses the world frame."""
        return WORLD if agent in self.configuration.tags else agent

    def anchors_for(self, agent: str) -> dict[str, tuple[float, float]] | None:
        """Return the surveyed beacons if an agent reports in the world frame. A robot has them as peers instead."""
        beacons = self.configuration.beacons
        return {name: at for name, at in beacons.items() if at is not None} if self.frame_of(agent) == WORLD else None

    @cached_property
    def roster(self) -> Roster:
        """The team's robots, keys, beacons and tags."""
        passive = (*self.configuration.beacons, *sorted(self.configuration.tags))
        return Roster(self.team, self.robots, insecure=self.insecure, beacons=passive)

    @cached_property
    def configuration_hash(self) -> bytes:
        """The 8-byte hash of everything that must be the same on all robots. Every message carries it.

        The hash depends only on the file: settings that the file omits count as the defaults of the second 0.1.0.
        New keys and changed defaults therefore never split a team. It leaves out ``transport``, ``watchers``, the
        ``INPUT_SETTINGS`` and the site map, so that a team keeps working while a change of these reaches it.
        """
        settings = without_input_settings(supplied_settings(self.configuration))
        settings.pop("site_map", None)
        if self.configuration.clock == "auto":
            settings.pop("clock", None)
        agreed = {
            "team": self.team,
            "robots": None if self.insecure else dict(self.robots),
            "names": sorted(self.robots),
            "substep": self.substep,
            "configuration": overlay(DEFAULTS_1FB5A3D, settings),
            "starts": {robot: [start.stamp, *start.pose] for robot, start in self.starts.items()},
        }
        return blake2b(json.dumps(agreed, sort_keys=True).encode(), digest_size=HASH_BYTES).digest()

    def only_adds_robots_to(self, earlier: TeamFile) -> bool:
        """Return whether this file equals an earlier one except for added robots, ``transport`` and ``watchers``."""
        neighborhood = self.configuration.neighbourhood
        becomes_large = neighborhood != "all" and len(earlier.robots) <= neighborhood < len(self.robots)
        without_added = replace(self, robots={name: key for name, key in self.robots.items() if name in earlier.robots})
        return (
            not becomes_large
            and without_added.configuration_hash == earlier.configuration_hash
            and supplied_settings(self.configuration) == supplied_settings(earlier.configuration)
        )


class _Reader(YamlFile):
    """Validates one team file."""

    def team_file(self) -> TeamFile:
        if not isinstance(self.data, dict):
            raise LogError(self.path, 1, "must be a mapping with `team` and `robots`")
        for key in self.data:
            if key not in KEYS:
                raise self.error(str(key), f"unknown key `{key}`{suggest_setting(str(key), KEYS)}")
        team = self.data.get("team")
        if not isinstance(team, str) or not team or len(team) > LONGEST_NAME or "/" in team or set(team) & set("*$#?"):
            raise self.error("team", f"`team` must name the team, without / * $ # ?, got {team!r}")
        insecure = coerced(self.data.get("insecure", False), bool)
        if not isinstance(insecure, bool):
            raise self.error("insecure", f"`insecure` must be true or false, got {insecure!r}")
        substep = coerced(self.data.get("substep", 0.0), float)
        if not _number(substep) or not 0.0 <= substep <= 10.0:
            raise self.error("substep", f"`substep` must be from 0 to 10 seconds, got {substep!r}")
        robots = self._robots(insecure)
        configuration = self._configuration(robots)
        return TeamFile(
            team,
            MappingProxyType(robots),
            insecure,
            float(substep),
            configuration,
            self._network(robots, has_keys=not insecure),
            MappingProxyType(self._starts(robots, configuration.neighbourhood)),
            self.path,
            MappingProxyType(self._watchers(robots)),
        )

    def _mapping(self, key: str, wanted: str) -> dict[Any, Any]:
        """Return an optional section that must be a mapping."""
        section = self.data.get(key)
        if section is not None and not isinstance(section, dict):
            raise self.error(key, f"`{key}` must {wanted}, got {section!r}")
        return section or {}

    def _robots(self, insecure: bool) -> dict[str, str | None]:
        """Return the public key of each robot. An insecure team may give a plain list of names."""
        listed = self.data.get("robots")
        if not listed and insecure and self.data.get("beacons"):
            listed = [WORLD]
        if isinstance(listed, list) and insecure:
            if len(set(map(str, listed))) < len(listed):
                raise self.error("robots", "`robots` lists a robot twice")
            listed = dict.fromkeys(map(str, listed))
        if not isinstance(listed, dict) or not listed:
            raise self.error("robots", "`robots` must map names to keys, like `r1: {key: BASE64}`; see `dgorl keys`")
        if len(listed) > MOST_ROBOTS:
            raise self.error("robots", f"a team has at most {MOST_ROBOTS} robots, got {len(listed)}")
        robots: dict[str, str | None] = {}
        owners: dict[str | None, str] = {}
        for name, entry in _by_name(listed).items():
            where = f"robots.{name}"
            if not valid_agent_name(name):
                rule = "letters, digits, `_`, `-`, dots"
                raise self.error(where, f"`{name}` cannot be a robot's name ({rule})")
            entry = {} if entry is None else entry
            if not isinstance(entry, dict) or any(key != "key" for key in entry):
                raise self.error(where, f"`{where}` must be `{{key: BASE64}}`, got {entry!r}")
            robots[name] = self._key(where, name, entry.get("key"), insecure, owners)
        return robots

    def _watchers(self, robots: Mapping[str, str | None]) -> dict[str, str]:
        """Return the public key of each machine that only watches."""
        watchers = {}
        for name, entry in _by_name(self._mapping("watchers", "map names to keys, like `pc: {key: BASE64}`")).items():
            where = f"watchers.{name}"
            remedy = f"`dgorl keys --watcher {name}` prints such a line"
            if not valid_agent_name(name) or name in robots:
                raise self.error(where, f"`{name}` cannot be a watcher's name; choose a word that no robot has")
            if not isinstance(entry, dict) or set(entry) != {"key"} or not isinstance(entry["key"], str):
                raise self.error(where, f"`{where}` must be `{{key: BASE64}}`, got {entry!r}; {remedy}")
            try:
                public_key(name, entry["key"])
            except KeyFileError as error:
                raise self.error(where, f"the key of `{name}` is not 32 bytes in base64; {remedy}") from error
            if entry["key"] in robots.values():
                raise self.error(where, f"`{name}` has the key of a robot, so it could do more than watch; {remedy}")
            watchers[name] = entry["key"]
        return watchers

    def _key(self, where: str, name: str, key: object, insecure: bool, owners: dict[str | None, str]) -> str | None:
        """Validate a robot's public key. ``owners`` maps the keys seen so far to their robots."""
        if key is not None and not isinstance(key, str):
            raise self.error(where, f"`{where}.key` must be text in base64, got {key!r}")
        if insecure:
            return key
        try:
            public_key(name, key)
        except KeyFileError as error:
            raise self.error(where, str(error)) from error
        if (owner := owners.setdefault(key, name)) != name:
            raise self.error(where, f"`{name}` has the key of `{owner}`; every robot needs its own")
        return key

    def _configuration(self, robots: Mapping[str, object]) -> Configuration:
        changes = {key: self.data[key] for key in SETTINGS if key in self.data}
        try:
            configuration = merge(Configuration(), with_map_beside(coerced(changes, Configuration), self.path), "")
        except ConfigurationError as error:
            raise self.locate(error) from error
        if what := find_distribution_problem(configuration, len(robots)):
            raise self.error("distribution", what)
        neighborhood = configuration.neighbourhood
        if len(robots) > MOST_ESTIMATED and (neighborhood == "all" or neighborhood > MOST_ESTIMATED):
            what = f"`neighbourhood` must be at most {MOST_ESTIMATED} in a team of {len(robots)} robots"
            where = "neighbourhood" if "neighbourhood" in self.lines else "robots"
            raise self.error(where, f"{what}, like `neighbourhood: 12`, the number of robots that each one estimates")
        for name in configuration.beacons.keys() & robots.keys():
            raise self.error(f"beacons.{name}", f"`{name}` is both a robot and a beacon")
        for name in sorted({WORLD, *configuration.tags} & robots.keys()):
            self._check_agent_among_anchors(name, configuration)
        members = (*robots, *configuration.beacons, *configuration.tags)
        for name in corrected_names(configuration):
            if name not in members:
                raise self.error("corrections", f"`corrections` names an unknown robot `{name}`{nearest(name, robots)}")
        for section in ("antennas", "odometry", "gnss_antennas", "bodies"):
            for name in getattr(configuration, section):
                if name not in (*members, "default"):
                    what = f"`{section}` names an unknown robot `{name}`{nearest(name, robots)}"
                    raise self.error(f"{section}.{name}", what)
        for setting, named_robot in roles_of(configuration).items():
            if named_robot is not None and named_robot not in robots:
                what = f"`{setting}` names an unknown robot `{named_robot}`{nearest(named_robot, robots)}"
                raise self.error(setting, what)
        return configuration

    def _check_agent_among_anchors(self, name: str, configuration: Configuration) -> None:
        """Raise ConfigurationError unless the settings allow the agent of a tag, or the gateway."""
        where = f"robots.{name}" if name == WORLD else f"odometry.{name}"
        if not has_surveyed_beacons(vars(configuration)):
            what = (
                "`world` cannot be a robot's name, and as a gateway it cannot run"
                if name == WORLD
                else f"`{name}` is a tag, which runs no agent"
            )
            advice = "give their positions under `beacons`, or remove it from `robots`"
            raise self.error(where, f"{what} without surveyed anchors; {advice}")
        if not configuration.tags:
            raise self.error(where, "the gateway `world` has no tag; declare each, as in `odometry: {badge: none}`")
        if configuration.clock == "estimated":
            raise self.error("clock", f"the agent of `{name}` needs `clock: shared` or `auto`; leave that setting out")

    def _network(self, robots: Mapping[str, object], *, has_keys: bool) -> Network:
        try:
            return read_network(self._mapping("transport", "be a mapping"), robots, "", has_keys=has_keys)
        except ConfigurationError as error:
            raise self.error("transport", str(error).removeprefix(": ")) from error

    def _starts(self, robots: Mapping[str, object], neighborhood: int | Literal["all"]) -> dict[str, Start]:
        """Return the known initial poses from ``start`` and ``start_stamp``, which is one time or one per robot.

        An initial pose applies to the beginning of a robot's odometry. Teams that exchange data only within
        neighborhoods cannot use them, because a robot that comes into range later is first seen somewhere else.
        """
        poses, stamps = self._mapping("start", "map robots to [x, y, theta]"), self.data.get("start_stamp")
        if poses and neighborhood != "all" and len(robots) > neighborhood:
            what = f"`start` needs `neighbourhood: all`, as {len(robots)} robots are more than {neighborhood}"
            if len(robots) > MOST_ESTIMATED:
                what = f"`start` is for teams of at most {MOST_ESTIMATED} robots"
            raise self.error(
                "start", f"{what}: distant robots never receive each other's first odometry; remove `start`"
            )
        if stamps is not None and not poses:
            raise self.error("start_stamp", "`start_stamp` needs `start`: the poses at that time")
        starts = {}
        for name, pose in _by_name(poses).items():
            where = f"start.{name}"
            if name not in robots and name not in (self.data.get("beacons") or {}):
                raise self.error(where, f"`start` names an unknown robot `{name}`{nearest(str(name), robots)}")
            pose = coerced(pose, tuple[float, float, float])
            if not isinstance(pose, list) or len(pose) != 3 or not all(map(_number, pose)):
                raise self.error(where, f"`{where}` must be [x, y, theta] in m and rad, got {pose!r}")
            stamp = coerced(_by_name(stamps).get(name) if isinstance(stamps, dict) else stamps, float)
            if stamp is None or not _number(stamp):
                raise self.error(
                    "start_stamp" if stamps else where,
                    f"`{where}` needs a `start_stamp`, the time of that pose in seconds",
                )
            x, y, theta = map(float, pose)
            try:
                starts[name] = Start(float(stamp), (x, y, theta))
                start_priors({name: starts[name]})
            except MeasurementError as error:
                raise self.error(where, str(error)) from error
        return starts


def _by_name(section: Mapping[Any, Any]) -> dict[Any, Any]:
    return {coerced(name, str): value for name, value in section.items()}


def _number(value: Any) -> bool:
    return isinstance(value, int | float) and not isinstance(value, bool) and abs(value) < 1e300


def find_distribution_problem(configuration: Configuration, robots: int) -> str:
    """Return why a live team of this size cannot use distributed optimization as configured, or an empty string."""
    reasons = {
        "whose clocks differ (`clock: estimated`), as rounds need a shared clock": configuration.clock == "estimated",
        "with beacons, which send no messages": bool(configuration.beacons),
        "in neighborhoods, whose graphs differ": configuration.neighbourhood != "all"
        and robots > configuration.neighbourhood,
    }
    why = next((why for why, holds in reasons.items() if holds and configuration.distribution != "gossip"), "")
    return why and f"`distribution` must be gossip for live robots {why}"
