"""Estimates without any error, for comparison. They come from the true poses, and no estimator sees those."""

from collections.abc import Mapping
from math import hypot

import numpy as np

from dgorl import se2
from dgorl.body import look_up
from dgorl.body_settings import find_bodies
from dgorl.configuration import has_surveyed_beacons
from dgorl.estimate import (
    Estimate,
    FreshData,
    PeerEstimate,
    ReasonCode,
    Status,
    TeamCalibration,
    TeamPose,
    WorldStatus,
    WorldVerdict,
    build_estimate,
)
from dgorl.estimator.output.nearby_walls import find_walls
from dgorl.estimator.output.prediction import relative_velocity
from dgorl.guard.trail import Twist
from dgorl.measurements import WORLD
from dgorl.permit.issuer import PermitIssuer
from dgorl.permit.settings import PermitSettings
from dgorl.se2 import Array
from dgorl.sensing.corrections import warn_of_unknown_names
from dgorl.simulation.loop_world import World
from dgorl.simulation.troubles import PowerLoss

_COVARIANCE = 1e-6 * np.eye(3)
"""That of a good motion capture system."""


class PerfectEstimates:
    """Gives each robot of a ``world`` the true pose of every peer. Only the ``age`` of a dead one grows."""

    is_update = True

    def __init__(self, world: World) -> None:
        self._world = world
        self._configuration = configuration = world.declare_members()
        warn_of_unknown_names(configuration, world.starts)
        self._bodies = find_bodies(configuration)
        self._issuers = {name: PermitIssuer(name, PermitSettings(configuration)) for name in world.starts}
        self._frame = WORLD
        self._origin = np.zeros(3)
        if not (world.known_starts or configuration.site_map or has_surveyed_beacons(vars(configuration))):
            reference = configuration.reference or min(world.starts)
            self._frame = f"{reference}/odom"
            self._origin = np.array(world.starts[reference], float)

    def estimate(
        self, before: float, now: float, truth: Mapping[str, Array], twists: Mapping[str, Array]
    ) -> dict[str, Estimate]:
        """Return each living robot's estimate, given the true poses (3,) and twists (3,) after a step."""
        moves = {name: (float(vx), float(vy), float(omega)) for name, (vx, vy, omega) in twists.items()}
        ages = {each.robot: now - each.at for each in self._world.find_begun(PowerLoss, before)}
        return {name: self._view(name, now, truth, moves, ages) for name in self._world.find_alive(before)}

    def _view(
        self, robot: str, now: float, truth: Mapping[str, Array], twists: Mapping[str, Twist], ages: Mapping[str, float]
    ) -> Estimate:
        peers = {}
        fresh = {robot: FreshData(twist=twists[robot])}
        for name in sorted(truth.keys() - {robot}):
            pose = se2.between(truth[robot], truth[name])
            velocity = relative_velocity(pose, twists[robot], twists[name])
            peers[name] = self._describe(name, pose, velocity, ages.get(name))
            ranges = () if self._world.anchors_only else ((0.0, hypot(*pose[:2])),)
            fresh[name] = FreshData(ranges, twist=twists[name])
        own = TeamPose(self._frame, se2.between(self._origin, truth[robot]), _COVARIANCE, _COVARIANCE, 0)
        estimate = build_estimate(
            Estimate,
            robot=robot,
            stamp=now,
            peers=peers,
            twist=twists[robot],
            team_pose=own,
            calibration=TeamCalibration(now, (), ()),
            world_verdict=WorldVerdict(WorldStatus.USABLE, own, 0, {}) if self._frame == WORLD else None,
            fresh=fresh,
            bodies=self._bodies,
            walls=find_walls(self._configuration, own, look_up(self._bodies, robot)),
        )
        return self._issuers[robot].attach(estimate, now, is_update=True)

    def _describe(self, name: str, pose: Array, velocity: Array, dead_s: float | None) -> PeerEstimate:
        """Return the estimate of a peer. As in a real one, a person and a dead robot are located as tags."""
        is_tag = name in self._world.people or dead_s is not None
        return PeerEstimate(
            pose,
            _COVARIANCE,
            Status.POSITION if is_tag else Status.TRACKED,
            1.0,
            dead_s or 0.0,
            tangent_covariance=_COVARIANCE,
            velocity=velocity,
            reason_code=ReasonCode.TAG if is_tag else ReasonCode.NONE,
            measurement_age=0.0 if is_tag else None,
        )
