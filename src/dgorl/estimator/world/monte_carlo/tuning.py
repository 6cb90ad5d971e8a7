"""The tuning values of Monte Carlo localization. What it assumes about obstacles is in ``sensors.statistics``."""

from dataclasses import dataclass


@dataclass(frozen=True)
class MonteCarloTuning:
    """Values that are the same for every team."""

    history_s: float = 30.0
    """A new filter begins with the measurements of this time."""
    first_density: float = 200.0
    least_density: float = 30.0
    """It has so many particles in each m² where the robot may be. It waits while it cannot have the lesser number."""
    most_first_particles: int = 80_000
    blind_travel_m: float = 5.0
    """Without a range, it also waits for this much travel, which rules out most of the first particles."""

    most_particles: int = 20_000
    least_particles: int = 2_000
    particles_per_bin: float = 30.0
    bin_m: float = 0.5
    bin_rad: float = 0.25
    """Within those limits, a cloud has so many particles for each bin of this size that it occupies."""

    step_m: float = 0.35
    step_rad: float = 0.5
    """The particles move once the robot has driven or turned this far. A chord is then near its arc."""
    turning_noise: float = 0.02
    """In m/√rad. A robot that turns does not pivot exactly about its origin."""
    lost_sigma_m: float = 0.5
    """After a motion with this σ, as that of a carried robot, the filter begins again."""
    wall_thickness_m: float = 0.1
    wall_cost: float = 3.0
    """A step that has this length inside obstacles costs so many nats. A mapped door may have opened."""

    independent_travel_m: float = 1.5
    """A link counts as one independent range while both of its ends together travel this far."""
    least_share: float = 0.4
    """A link is weighed once it has gathered this share of an independent range."""
    peer_sigma_m: float = 1.0
    """Only ranges to members whose world position is this certain count. The map says little about other links."""
    peer_variance_factor: float = 2.0
    """The factor on the variance of that position, whose error all these ranges share."""
    drift_share: float = 0.05
    """An older range is placed by odometry, which errs by this share of the distance to the present poses."""

    orienting_travel_m: float = 0.7
    """Until the robot has driven this far, resampling redraws the headings uniformly."""
    jitter_share: float = 0.12
    jitter_m: float = 0.08
    jitter_rad: float = 0.04
    """Resampling scatters the poses by this share of the cloud's σ, up to these limits."""
    error_jitter: float = 0.2
    error_renewal: float = 0.1
    """It scatters the systematic errors by these shares of their σ in the cloud, and of their prior σ."""

    chance_sigmas: float = 10.0
    """A cloud that knows nothing predicts a range to within its own length, plus so many σ."""
    chance_cost_per_m: float = 0.5
    """In nats. Such a cloud loses about this much to the walls."""
    lost_nats: float = 12.0
    """A cloud that has done so much worse than chance has lost the true pose, and begins again."""
    fitting_nats: float = 3.0
    """Only a cloud with less misfit gives or refuses a pose."""
    inherited_nats: float = 7.5
    """A filter that follows a lost one begins with this misfit, because the robot may not be on the map at all."""

    mode_m: float = 2.0
    mode_rad: float = 0.7
    """A mode holds the particles within this distance and this angle of its mean."""
    placing_share: float = 0.99
    """A robot gets the pose of a mode with this probability."""
    least_sigmas: tuple[float, float, float] = (0.075, 0.075, 0.01)
    """In meters and radians. They are added to the σ of that pose, because the particles take the map for exact."""
    trusted_travel_m: float = 5.0
    """Once a robot has driven this far, its links have met several NLOS biases."""


MONTE_CARLO = MonteCarloTuning()
