"""A Hypothesis state machine for a team: driving, data gaps, message loss, restarts, kidnapping and clock jumps."""

from math import inf

from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, precondition, rule

from dgorl import Configuration
from dgorl.configuration import Motion
from dgorl.estimate import Estimate
from tests.support.team_simulation import SENSORS, Robot, TeamSimulation, exact_team_values, malformed

PERIODS = st.sampled_from([0.5, 1.0, 1.7, 2.5, 4.0])
LATENESS = st.sampled_from([0.0, 0.25, 0.5, 0.9])
ROBOT_INDEX = st.integers(0, 3)
LARGEST_TEAM = 4

CALM, OUTAGES, ANYTHING = "calm", "outages", "anything"
"""The allowed events: none that leave a data gap; also gaps and losses; also unnoticed faults such as kidnapping."""


class TeamMachine(RuleBasedStateMachine):
    """Applies random events to a :class:`TeamSimulation`.

    The estimator must never raise, and its result must depend only on the accepted measurements. In calm runs, it must
    also never report a located peer at a wrong position.
    """

    def __init__(self) -> None:
        super().__init__()
        self.kind = ANYTHING
        self.estimates: dict[str, Estimate] = {}
        self.compared = True

    @initialize(
        kind=st.sampled_from([CALM, OUTAGES, ANYTHING, ANYTHING]),
        seed=st.integers(0, 2**16),
        robots=st.sampled_from([2, 2, 3]),
        window=st.sampled_from([5.0, 10.0, 5.0, "all"]),
        history=st.sampled_from([15.0, 30.0, 180.0]),
        sensors=st.sampled_from([("range",), ("range", "bearing"), ("bearing",), ("rssi",), SENSORS]),
        candidates=st.sampled_from([2, 3]),
        known=st.booleans(),
        lag=st.sampled_from([0.0, 0.0, 0.3]),
    )
    def begin(self, kind, seed, robots, window, history, sensors, candidates, known, lag) -> None:
        self.kind = kind
        motion = Motion(lag=lag if kind == ANYTHING else 0.0)
        configuration = Configuration(window=window, history=history, candidates=candidates, motion=motion)
        self.simulation = TeamSimulation(seed, robots, configuration, sensors)
        for name in self.simulation.robots if known else ():
            self.simulation.start_known(name)
        self.simulation.pass_time(1.0)

    # Normal operation

    @rule(seconds=PERIODS, lateness=LATENESS)
    def drive(self, seconds, lateness) -> None:
        self.simulation.pass_time(seconds)
        self.update(lateness)

    @rule(
        index=ROBOT_INDEX,
        v=st.sampled_from([0.0, 0.3, 0.6]),
        omega=st.sampled_from([-0.6, 0.0, 0.3, 0.6]),
        seconds=PERIODS,
    )
    def turn(self, index, v, omega, seconds) -> None:
        robot = self.robot(index)
        robot.twist = v, omega
        robot.turn(self.simulation.now)
        self.simulation.pass_time(seconds)
        self.update()

    @rule(index=ROBOT_INDEX, odometry_period=st.sampled_from([0.1, 0.25, 0.5, 0.7, 1.0]), reports_twists=st.booleans())
    def change_odometry_format(self, index, odometry_period, reports_twists) -> None:
        robot = self.robot(index)
        robot.odometry_period, robot.reports_twists = odometry_period, reports_twists

    @precondition(lambda self: len(self.simulation.robots) < LARGEST_TEAM)
    @rule(odometry_period=st.sampled_from([0.2, 0.5, 1.0]), reports_twists=st.booleans())
    def join(self, odometry_period, reports_twists) -> None:
        self.simulation.join(odometry_period, reports_twists)

    @rule(index=ROBOT_INDEX)
    def start_known(self, index) -> None:
        """Give a robot a known pose.

        Unless any event is allowed, this requires that the robot's current odometry will arrive. Otherwise, the pose
        would apply to its next trajectory segment.
        """
        simulation = self.simulation
        simulation.pass_time(0.25)
        if self.kind == ANYTHING or simulation.reports_odometry(self.name(index)):
            simulation.start_known(self.name(index))
        simulation.pass_time(1.0)

    @rule(index=ROBOT_INDEX, other_index=ROBOT_INDEX)
    def measure_pose(self, index, other_index) -> None:
        if self.name(index) != self.name(other_index):
            self.simulation.measure_pose(self.name(index), self.name(other_index))

    # Faults

    @rule(index=ROBOT_INDEX, seconds=st.sampled_from([0.5, 1.5, 3.0, 6.0, 12.0, 30.0, 60.0]))
    def sensors_stop(self, index, seconds) -> None:
        if self.kind != CALM:
            self.robot(index).odometry_off_until = self.simulation.now + seconds

    @rule(index=ROBOT_INDEX, seconds=st.sampled_from([3.0, 10.0, 30.0]))
    def radio_stops(self, index, seconds) -> None:
        self.robot(index).radio_off_until = self.simulation.now + seconds

    @rule(index=ROBOT_INDEX, delay=st.sampled_from([2.0, 7.0, 11.0, 25.0, 70.0, 200.0, inf]), seconds=PERIODS)
    def messages_are_late(self, index, delay, seconds) -> None:
        robot = self.robot(index)
        robot.delay, robot.delayed_until = (
            min(delay, 7.0) if self.kind == CALM else delay,
            self.simulation.now + seconds,
        )

    @rule(number=st.integers(1, 20))
    def duplicate_messages(self, number) -> None:
        self.simulation.repeat(number)

    @rule(index=ROBOT_INDEX, downtime=st.sampled_from([0.0, 1.0, 7.0]), epoch=st.integers(0, 3))
    def restart(self, index, downtime, epoch) -> None:
        """Begin a new epoch, or return to an earlier one."""
        robot, simulation = self.robot(index), self.simulation
        robot.epoch, robot.second_epoch, robot.odometry_end = (
            epoch or simulation.random.getrandbits(40),
            None,
            simulation.now,
        )
        if self.kind != CALM:
            robot.odometry_off_until = max(robot.odometry_off_until, simulation.now + downtime)

    @rule(index=ROBOT_INDEX, meters=st.sampled_from([0.5, 3.0, 10.0]), noticed=st.booleans())
    def kidnap(self, index, meters, noticed) -> None:
        if self.kind == ANYTHING or noticed:
            # Avoid measurement times: a measurement of the old pose would be attributed to the new pose.
            half_seconds = 2 * (self.simulation.now + 0.25)
            self.simulation.pass_time(0.25 if abs(half_seconds - round(half_seconds)) > 0.02 else 0.2)
            self.simulation.kidnap(self.name(index), meters, noticed)
            self.simulation.pass_time(0.25)

    @precondition(lambda self: self.kind == ANYTHING)
    @rule(index=ROBOT_INDEX, seconds=st.sampled_from([-30.0, -5.0, -0.3, 0.3, 5.0, 30.0]))
    def clock_jumps(self, index, seconds) -> None:
        self.robot(index).clock_offset += seconds

    @precondition(lambda self: self.kind == ANYTHING)
    @rule(index=ROBOT_INDEX, epoch=st.integers(0, 3))
    def report_two_epochs(self, index, epoch) -> None:
        """Make a robot report its odometry in two epochs at once."""
        self.robot(index).second_epoch = epoch or None

    @precondition(lambda self: self.kind != CALM)
    @rule(index=ROBOT_INDEX, returns=st.booleans())
    def leave_or_return(self, index, returns) -> None:
        robot = self.robot(index)
        if robot.is_absent and returns:
            robot.odometry_end = self.simulation.now
        robot.is_absent = not returns

    # Update schedules

    @rule(seconds=PERIODS, updates=st.integers(1, 3))
    def update_often(self, seconds, updates) -> None:
        self.simulation.pass_time(seconds)
        for k in reversed(range(updates)):
            self.update(0.3 * k)

    @rule(seconds=st.sampled_from([6.0, 12.0, 35.0]))
    def skip_updates(self, seconds) -> None:
        self.simulation.pass_time(seconds, interval=2.0)

    @rule(ahead=st.booleans())
    def work_incrementally(self, ahead) -> None:
        """Prepare the current update in steps, or precompute the next update."""
        self.simulation.work(ahead)
        if not ahead:
            self.update()

    @precondition(lambda self: not self.compared)
    @rule(spacing=st.sampled_from([1.9, 5.0, 7.3, 12.0]), seed=st.integers(0, 99))
    def compare(self, spacing, seed) -> None:
        """Assert that another measurement order and other update times give bit-identical estimates."""
        self.compared = True
        now = self.simulation.update_time
        team = self.simulation.replay(spacing, seed)
        state = team.update(now)
        assert exact_team_values({name: team.view(name, state, now) for name in self.estimates}) == exact_team_values(
            self.estimates
        ), "the estimate depends on the order of the calls"

    def teardown(self) -> None:
        if hasattr(self, "simulation"):
            self.update()
            self.compare(7.3, 0)

    def update(self, lateness: float = 0.0) -> None:
        self.compared = False
        self.estimates = self.simulation.update(lateness)
        defects = malformed(self.estimates.values())
        assert not defects, defects
        if self.kind != ANYTHING:
            self.assert_correct(list(self.simulation.wrong(self.estimates)))

    def assert_correct(self, wrong: list[str]) -> None:
        """Assert that a calm run, in which all measurements are exact, has no wrongly located peer."""
        assert self.kind != CALM or not wrong, wrong

    def name(self, index: int) -> str:
        return f"r{index % len(self.simulation.robots) + 1}"

    def robot(self, index: int) -> Robot:
        return self.simulation.robots[self.name(index)]
