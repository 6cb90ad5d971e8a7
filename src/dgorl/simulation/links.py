"""The radio channel between two devices: path loss, shadowing, fading, device offsets and NLOS."""

from math import ceil

import numpy as np

from dgorl.configuration import Radio
from dgorl.se2 import Array
from dgorl.sensing.radio import MINIMUM_DISTANCE, range_to_rssi
from dgorl.simulation.bursts import burst_numbers
from dgorl.simulation.racks import obstruction
from dgorl.simulation.scenario import RSSI_AT_1M_DBM, RSSI_LOSS_DB, Scenario

SHORTEST_RANGE_M = 0.01
"""Noise shortens no range below this. Readers and agents take a range of zero for a failed measurement."""
BURST_SHAPE = 4.0
"""Shape of the gamma distribution of an NLOS burst's error. Its standard deviation is half of its mean."""
RACK_SCATTER = 0.1
"""Relative standard deviation of a rack's NLOS bias from one measurement to the next, which multipath causes."""
RACK_SPREAD_TRAVEL_M = 1.0
"""The NLOS bias behind real obstacles decorrelates within this much travel of a link's ends."""
MULTIPATH_SIGMA_M = 0.07
MULTIPATH_TIME_S = 0.9
"""Recorded errors are smooth. Their correlation after a time t is about (1 + t/τ) exp(−t/τ), with this τ."""
MULTIPATH_DRIFT_M = 0.045
MULTIPATH_DRIFT_TIME_S = 25.0
"""The standard deviation and the correlation time of a further part, which outdoor recordings show."""


def radio_of(scenario: Scenario) -> Radio:
    """Return the path-loss model of the scenario."""
    return Radio(
        rssi_at_1m_dbm=RSSI_AT_1M_DBM,
        path_loss_exponent=scenario.path_loss_exponent,
        sigma_db=scenario.shadowing_db,
        reciprocity=scenario.reciprocity,
    )


def rssi(scenario: Scenario, a: str, b: str, ends: Array) -> Array:
    """Return the line-of-sight RSSI (T, 2) in dBm, from ``a`` to ``b`` and from ``b`` to ``a``.

    ``ends`` (T, 2, 3) holds the positions of both devices at each step, in meters.
    """
    distance = np.linalg.norm(ends[:, 0] - ends[:, 1], axis=-1)
    expected = range_to_rssi(np.maximum(distance, MINIMUM_DISTANCE), radio_of(scenario))
    dbm = expected[:, None] + shadowing(scenario, f"{a} {b}", ends)
    if scenario.rssi_offset_db:
        (transmit_a, receive_a), (transmit_b, receive_b) = (
            scenario.generator(f"rssi offset {name}").normal(0.0, scenario.rssi_offset_db, 2) for name in (a, b)
        )
        dbm += [transmit_a + receive_b, transmit_b + receive_a]
    if scenario.fading:
        dbm += fading_db(scenario, f"{a} {b}", len(ends))
    return dbm


def shadowing(scenario: Scenario, pair: str, ends: Array) -> Array:
    """Return the shadowing (T, 2) of both directions of a link in dB, following Gudmundson's model.

    Consecutive steps have the correlation exp(-d/D), where d is the sum of the distances that both devices traveled
    and D is the correlation distance. The two directions share the fraction ``reciprocity`` of their variance.
    """
    draws = scenario.generator(f"shadowing {pair}").normal(size=(len(ends), 3))
    if scenario.shadowing_correlation > 0:
        draws = _correlate(draws, _correlation_by_travel(ends, scenario.shadowing_correlation))
    common, own = draws[:, :1], draws[:, 1:]
    share = scenario.reciprocity
    return np.asarray(scenario.shadowing_db * (np.sqrt(share) * common + np.sqrt(1.0 - share) * own))


def fading_db(scenario: Scenario, pair: str, count: int) -> Array:
    """Return independent Rician fading (count, 2) in dB for both directions. Its mean power gain is one."""
    real, imaginary = scenario.generator(f"fading {pair}").normal(0.0, np.sqrt(scenario.fading / 2), (2, count, 2))
    return np.asarray(10.0 * np.log10((np.sqrt(1.0 - scenario.fading) + real) ** 2 + imaginary**2))


def range_bias(scenario: Scenario, a: str, b: str) -> float:
    """Return the constant range bias of a link in meters, which is the sum of the biases of its two devices."""
    if not scenario.range_bias:
        return 0.0
    return sum(float(scenario.generator(f"range bias {name}").normal(0.0, scenario.range_bias)) for name in (a, b))


def range_noise(scenario: Scenario, link: str, ends: Array) -> Array:
    """Return the errors (T,) of a link's ranges in meters: white noise, multipath and a slow Gauss–Markov process."""
    count = len(ends)
    errors = scenario.generator(f"range {link}").normal(0.0, scenario.range_sigma, count)
    if scenario.multipath:
        errors += _multipath(scenario, link, ends)
    if not scenario.range_slow_sigma:
        return errors
    slow = scenario.generator(f"slow range {link}").normal(0.0, scenario.range_slow_sigma, count)
    if scenario.range_slow_distance:
        return errors + _correlate(slow, _correlation_by_travel(ends, scenario.range_slow_distance))
    return errors + _correlate(slow, np.full(count - 1, np.exp(-scenario.period / scenario.range_slow_time)))


def _multipath(scenario: Scenario, link: str, ends: Array) -> Array:
    """Return slow errors (T,) in meters with the statistics of recorded ones. They pause while both ends stand."""
    random = scenario.generator(f"multipath {link}")
    moves = np.diff(ends, axis=0).any(axis=(1, 2))
    index = np.append(0, np.cumsum(moves))
    kept = np.exp(-scenario.period / MULTIPATH_TIME_S)
    settling = ceil(3 * MULTIPATH_TIME_S / scenario.period)
    count = settling + len(ends)
    correlation = np.full(count - 1, kept)
    rough = _correlate(random.normal(size=count), correlation)
    smooth = _correlate(rough, correlation) * np.sqrt((1 - kept**2) / (1 + kept**2))  # This restores unit variance.
    drift = _correlate(random.normal(size=count), correlation ** (MULTIPATH_TIME_S / MULTIPATH_DRIFT_TIME_S))
    return np.asarray((MULTIPATH_SIGMA_M * smooth + MULTIPATH_DRIFT_M * drift)[settling + index])


def _correlation_by_travel(ends: Array, distance: float) -> Array:
    """Return the correlation (T - 1,) of consecutive steps, which falls to 1/e as the ends travel ``distance``."""
    traveled = np.linalg.norm(np.diff(ends, axis=0), axis=-1).sum(axis=-1)
    return np.asarray(np.exp(-traveled / distance))


def _correlate(draws: Array, correlation: Array) -> Array:
    """Turn independent draws (T, ...) into a Gauss–Markov process with the same variance."""
    process = draws.copy()
    for k, kept in enumerate(correlation, 1):
        process[k] = kept * process[k - 1] + np.sqrt(1.0 - kept**2) * draws[k]
    return process


def reach(scenario: Scenario, ends: Array) -> Array:
    """Return the largest distance (T,) in meters at which radios at ``ends`` (T, 2, 3) measure each other."""
    return np.asarray(scenario.comm_range * scenario.rack_reach ** obstruction(scenario, ends[:, :, :2]))


def nlos_errors(scenario: Scenario, pair: str, ends: Array) -> tuple[Array, Array]:
    """Return the NLOS bias in meters and the attenuation in dB at each step. Both are zero in line of sight.

    ``ends`` (T, 2, 3) holds the positions of both devices at each step, in meters.
    """
    nlos_bias, attenuation = _random_nlos_errors(scenario, pair, len(ends))
    racks = obstruction(scenario, ends[:, :, :2])
    scatter = _rack_scatter(scenario, pair, ends, racks)
    return nlos_bias + scenario.rack_excess * racks * scatter, attenuation + RSSI_LOSS_DB * racks


def _rack_scatter(scenario: Scenario, pair: str, ends: Array, racks: Array) -> Array:
    """Return the log-normal factor (T,) on the mean NLOS bias of a link that crosses some number of ``racks`` (T,)."""
    random = scenario.generator(f"rack scatter {pair}")
    if scenario.rack_spread:
        # The variances of several racks add up, so their relative spread shrinks.
        variance = np.log1p((scenario.rack_spread / scenario.rack_excess) ** 2 / np.maximum(racks, 1.0))
        draws = _correlate(random.normal(size=len(ends)), _correlation_by_travel(ends, RACK_SPREAD_TRAVEL_M))
        return np.asarray(np.exp(np.sqrt(variance) * draws - variance / 2))
    scatter = random.lognormal(0.0, RACK_SCATTER, len(ends))
    if scenario.range_slow_distance:
        return np.exp(_correlate(np.log(scatter), _correlation_by_travel(ends, scenario.range_slow_distance)))
    return scatter


def _random_nlos_errors(scenario: Scenario, pair: str, count: int) -> tuple[Array, Array]:
    """Return the part of :func:`nlos_errors` that does not depend on where the devices are."""
    if not scenario.nlos:
        return np.zeros(count), np.zeros(count)
    random = scenario.generator(f"nlos {pair}")
    if scenario.nlos_burst:
        # One obstacle causes the whole burst, so the error is constant while the burst lasts.
        bursts = burst_numbers(random, count, scenario.nlos, scenario.nlos_burst / scenario.period)
        strength = np.concatenate([[0.0], random.gamma(BURST_SHAPE, 1.0 / BURST_SHAPE, bursts.max())])[bursts]
        return scenario.nlos_excess * strength, RSSI_LOSS_DB * strength
    is_blocked = random.uniform(size=count) < scenario.nlos
    nlos_bias = scenario.generator(f"excess {pair}").exponential(scenario.nlos_excess, count)
    attenuation = scenario.generator(f"loss {pair}").exponential(RSSI_LOSS_DB, count)
    return nlos_bias * is_blocked, attenuation * is_blocked
