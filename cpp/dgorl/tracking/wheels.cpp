#include "dgorl/tracking/wheels.hpp"

#include "dgorl/tracking/trials.hpp"

namespace dgorl {
namespace {

// The state of a member's wheels is questioned once in this time [s].
constexpr double kWheelTrialSpan = 2.0 / kKeyframesPerSecond;

// An odometry fault can end once it is at most this many nats behind the best hypothesis. A short one never
// leads.
constexpr double kRecoveryMargin = 4.0;
constexpr double kLeastCreep = 0.005;  // A lower speed [m/s] shows no heading within minutes.
// Creep is tried for a heading with the first standard deviation [rad], and forgotten at the second.
constexpr double kUncertainHeading = 0.3, kKnownHeading = 0.1;

// Lets the wheels of a member have another state from now on.
void change_wheels(const Mixture& mixture, Hypothesis& h, int member, Wheels before, Wheels after,
                   const Vector3& twist) {
  const double now = mixture.members[member].stamp;
  h.choices.set_wheels(member, after);
  for (auto& [owner, odometry_fault] : h.odometry_faults)
    if (owner == member) odometry_fault.end = std::min(odometry_fault.end, now);
  if (after != Wheels::kRolling)
    h.odometry_faults.emplace_back(member, odometry_fault_of(mixture.model->statistics, after, now));
  if (before != Wheels::kStalled && after != Wheels::kStalled) return;
  const bool senses_turn = mixture.members[member].odometry_record.senses_turn;
  // The robot stops or starts at some time between two trials.
  const Vector3 doubted = kWheelTrialSpan * (twist - in_stall(twist, senses_turn));
  add_pose_noise(h, member, doubted * doubted.transpose() / 12.0);
}

// Settings that fix the noise of the odometry rule out more of it, but not a stall.
bool may_be_lost(const Mixture& mixture) { return mixture.model->highest_level > 0; }

bool may_stall(const Mixture& mixture, const Vector3& twist) {
  return twist.head<2>().norm() > mixture.model->statistics.least_stall_speed;
}

}  // namespace

OdometryFault odometry_fault_of(const FilterStatistics& statistics, Wheels wheels, double start) {
  if (wheels == Wheels::kStalled)
    return {start, INFINITY, wheels, statistics.stall_position_noise, statistics.stall_heading_noise, 0.0};
  const double heading = statistics.failure_heading_noise;
  return {start,   INFINITY,
          wheels,  statistics.failure_position_noise,
          heading, wheels == Wheels::kLifted ? heading : 0.0};
}

void try_odometry_faults(Mixture& mixture, int member, const Vector3& twist) {
  const FilterStatistics& statistics = mixture.model->statistics;
  if (mixture.members[member].robot == kNoRobot || member >= kMaxOddRobots ||
      mixture.best().choices.wheels_of(member) != Wheels::kRolling)
    return;
  const auto begin = [&](Wheels wheels, double cost) {
    Choices choices = mixture.best().choices;
    choices.set_wheels(member, wheels);
    if (Hypothesis* trial = begin_trial(mixture, choices, cost))
      change_wheels(mixture, *trial, member, Wheels::kRolling, wheels, twist);
  };
  if (may_be_lost(mixture)) begin(Wheels::kLost, statistics.failure_cost);
  if (may_stall(mixture, twist)) begin(Wheels::kStalled, statistics.stall_cost);
}

void try_recoveries(Mixture& mixture, int member, const Vector3& twist) {
  const FilterStatistics& statistics = mixture.model->statistics;
  const double least = mixture.best().weight - kRecoveryMargin;
  for (std::size_t k = 0, count = mixture.hypotheses.size(); k < count; ++k) {
    const Wheels before = mixture.hypotheses[k].choices.wheels_of(member);
    const bool is_stalled = before == Wheels::kStalled;
    const double cost = is_stalled ? statistics.stall_end_cost : statistics.recovery_cost;
    const bool may_lead = mixture.hypotheses[k].weight >= least;
    // Parked links change no odds, so an unlikely fault must fade by itself there.
    if (before == Wheels::kRolling || !(may_lead || is_parked(twist, 1.0))) continue;
    const auto branch = [&](Wheels after, double of_change) {
      if (!may_lead) return;
      Hypothesis& h = mixture.hypotheses.emplace_back(Hypothesis(mixture.hypotheses[k]));
      h.weight -= of_change;
      change_wheels(mixture, h, member, before, after, twist);
    };
    branch(Wheels::kRolling, cost);
    if (is_stalled ? may_be_lost(mixture) : may_stall(mixture, twist))
      branch(is_stalled ? Wheels::kLost : Wheels::kStalled, statistics.odometry_fault_change_cost);
    if (before == Wheels::kLost && mixture.members[member].odometry_record.senses_turn &&
        !is_parked(twist, 1.0))
      branch(Wheels::kLifted, statistics.lifting_cost);
    // Without this, an odometry fault would last for as long as nothing measures the robot.
    mixture.hypotheses[k].weight += std::log1p(-std::exp(-cost));
  }
}

void try_creep(Mixture& mixture, int member, const Vector3& twist) {
  const FilterStatistics& statistics = mixture.model->statistics;
  const double speed = twist.head<2>().norm();
  if (member >= kMaxOddRobots) return;
  const auto is_uncertain = [&](const Hypothesis& h, double sigma) {
    return h.gaussian.covariance(heading_state(member), heading_state(member)) > square(sigma);
  };
  const bool is_slow = speed < statistics.creep_speed;
  mixture.members[member].odometry_record.is_slow = is_slow;
  if (!is_slow) {
    for (Hypothesis& h : mixture.hypotheses)
      if (!is_uncertain(h, kKnownHeading)) h.choices.creeping[member] = false;
    return;
  }
  Choices choices = mixture.best().choices;
  if (speed < kLeastCreep || choices.creeping[member] || !is_uncertain(mixture.best(), kUncertainHeading))
    return;
  choices.creeping[member] = true;
  begin_trial(mixture, choices, statistics.creep_cost);
}

double stall_probability(const Mixture& mixture, int member) {
  double stalled = 0.0, total = 0.0;
  for (const Hypothesis& h : mixture.hypotheses) {
    const double odds = std::exp(h.weight - mixture.best().weight);
    total += odds;
    if (h.choices.is_stalled(member)) stalled += odds;
  }
  return stalled / total;
}

}  // namespace dgorl
