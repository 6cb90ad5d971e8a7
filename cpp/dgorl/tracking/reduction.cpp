// Mixture reduction: pruning, merging by moment matching and truncation, as in Table II of Vo and Ma, "The
// Gaussian mixture probability hypothesis density filter" (IEEE TSP 2006).
#include <algorithm>
#include <utility>

#include "dgorl/tracking/mixture.hpp"

namespace dgorl {
namespace {

// A hypothesis with different poses is preferred by this many nats per unit of log(1 + squared distance).
constexpr double kVariety = 2.0;
constexpr double kNegligibleShare = 1e-5;
// Weights and distances within this tolerance are equal, as are those of the two sides of a split. Their
// order then decides, because rounding errors differ between processors.
constexpr double kTie = 1e-7;

// Returns whether two hypotheses block the same links, with NLOS biases within 2 sigma, and have their
// calibration within 1 sigma.
bool share_the_rest(const Mixture& mixture, const Hypothesis& one, const Hypothesis& other) {
  const auto is_near = [&](int state, double sigmas) {
    return state == kNoState || square(other.gaussian[state] - one.gaussian[state]) <=
                                    square(sigmas) * (one.gaussian.covariance(state, state) + 1e-12);
  };
  for (std::size_t k = 0; k < mixture.links.size(); ++k)
    if (one.links[k].is_blocked != other.links[k].is_blocked ||
        (one.links[k].is_blocked && !is_near(mixture.links[k].state, 2.0)))
      return false;
  return std::all_of(mixture.parameter_states.begin(), mixture.parameter_states.end(),
                     [&](int state) { return is_near(state, 1.0); });
}

// Gives the likelier hypothesis the moments of both. Its discrete choices stay.
void absorb(Hypothesis& likelier, const Hypothesis& other, int poses) {
  const double share = 1.0 / (1.0 + std::exp(likelier.weight - other.weight));
  likelier.weight -= std::log1p(-share);
  if (share < kNegligibleShare) return;
  likelier.gaussian.blend(other.gaussian, likelier.offset_of(other, poses).data(), share);
  for (std::size_t k = 0; k < likelier.scaled.size(); ++k)
    likelier.scaled[k] += share * (other.scaled[k] - likelier.scaled[k]);
}

void sort_by_weight(std::vector<Hypothesis>& hypotheses) {
  const auto is_likelier = [](const Hypothesis& a, const Hypothesis& b) {
    return a.weight > b.weight + kTie;
  };
  // Few hypotheses change their rank at once, so an insertion sort moves the fewest.
  for (auto h = hypotheses.begin() + 1; h < hypotheses.end(); ++h) {
    if (!is_likelier(*h, h[-1])) continue;
    Hypothesis moved = std::move(*h);
    auto to = h;
    for (; to != hypotheses.begin() && is_likelier(moved, to[-1]); --to) *to = std::move(to[-1]);
    *to = std::move(moved);
  }
}

// Drops the hypotheses that are far behind the first, which is the best.
void prune(std::vector<Hypothesis>& hypotheses, double margin) {
  const double least = hypotheses.front().weight - margin;
  while (hypotheses.size() > 1 && !(hypotheses.back().weight >= least)) hypotheses.pop_back();
}

// The nearest of the likelier hypotheses that have the same choices.
struct Neighbor {
  double distance = kDistinct;
  std::size_t index = 0;
};

// Merges each hypothesis into the first likelier one that is alike. If only their poses are, it stays unless
// it is negligible beside that one. Returns the neighbor of each hypothesis that remains.
std::vector<Neighbor> merge(Mixture& mixture) {
  std::vector<Hypothesis>& all = mixture.hypotheses;
  std::vector<Neighbor> neighbors;
  neighbors.reserve(all.size());
  auto kept_end = all.begin();
  for (Hypothesis& h : all) {
    Neighbor nearest;
    const auto takes = [&](Hypothesis& likelier) {
      if (!(likelier.choices == h.choices)) return false;
      const double distance = mixture.pose_distance(likelier, h);
      if (distance < nearest.distance - kTie)
        nearest = {distance, static_cast<std::size_t>(&likelier - all.data())};
      if (distance >= 1.0) return false;
      if (!share_the_rest(mixture, likelier, h)) return h.weight < likelier.weight - kPruningAlike;
      absorb(likelier, h, mixture.poses());
      return true;
    };
    if (std::any_of(all.begin(), kept_end, takes)) continue;
    neighbors.push_back(nearest);
    if (&h != &*kept_end) *kept_end = std::move(h);
    ++kept_end;
  }
  all.erase(kept_end, all.end());
  return neighbors;
}

// Keeps the hypotheses that are likely or different. Another one is merged into its neighbor if they form one
// mode. Otherwise an odometry model would lose weight and variance each time that its hypotheses are split.
void truncate(Mixture& mixture, const std::vector<Neighbor>& neighbors) {
  std::vector<Hypothesis>& all = mixture.hypotheses;
  const std::size_t budget = mixture.budget();
  if (all.size() <= budget) return;
  std::vector<std::pair<double, std::size_t>> ranks;
  for (std::size_t k = 0; k < all.size(); ++k) {
    // There is a trial of the odometry model for each robot, and these would crowd out all else if their
    // choices counted as variety. But an odometry fault is unlikely, so a full mixture would drop it before
    // any measurement.
    const bool is_of_robot = all[k].choices.odd.any() && all[k].choices.has_wheels_of(all.front().choices);
    const bool is_trial = is_of_robot && k > 0 && neighbors[k].distance == kDistinct;
    const double distance = is_trial ? mixture.pose_distance(all.front(), all[k]) : neighbors[k].distance;
    const double rank = -all[k].weight - kVariety * std::log1p(distance);
    ranks.emplace_back(std::round(rank / kTie), k);
  }
  const auto first_dropped = ranks.begin() + static_cast<std::ptrdiff_t>(budget);
  std::nth_element(ranks.begin(), first_dropped, ranks.end());
  std::sort(first_dropped, ranks.end(), [](const auto& a, const auto& b) { return a.second > b.second; });
  for (auto each = first_dropped; each != ranks.end(); ++each) {
    const auto [distance, index] = neighbors[each->second];
    if (distance <= kSameMode && share_the_rest(mixture, all[index], all[each->second]))
      absorb(all[index], all[each->second], mixture.poses());
    all.erase(all.begin() + static_cast<std::ptrdiff_t>(each->second));
  }
}

}  // namespace

void Mixture::reduce() {
  sort_by_weight(hypotheses);
  prune(hypotheses, pruning);
  truncate(*this, merge(*this));
  sort_by_weight(hypotheses);
}

void Mixture::collapse() {
  const std::vector<double> published = shares();
  for (std::size_t k = 0; k < hypotheses.size(); ++k) {
    hypotheses[k].weight = std::log(published[k]);
    if (k > 0) absorb(hypotheses.front(), hypotheses[k], poses());
  }
  hypotheses.resize(1);
}

}  // namespace dgorl
