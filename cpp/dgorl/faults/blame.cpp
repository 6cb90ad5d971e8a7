#include "dgorl/faults/blame.hpp"

#include <algorithm>
#include <map>

#include "dgorl/motion/motion.hpp"

namespace dgorl {
namespace {

// One obstacle near a robot blocks most of its links together. This is the log probability of that.
constexpr double kBehindObstacle = -3.5;
constexpr double kMaxAge = 5.0;     // A link that has been silent for longer [s] is no evidence.
constexpr double kUnnoticed = 1.0;  // A fault may begin this long [s] before a link fails.
constexpr double kTie = 0.5;        // A smaller difference in evidence does not tell two members apart.
constexpr double kPatience = 2.0;   // Both are blamed once their evidence is this many times the usual one.

// The evidence from the links between two members. They share their errors, so it is their mean.
struct Pair {
  double in_open = 0.0, behind_obstacle = 0.0, links = 0.0;
  double failing_since = std::numeric_limits<double>::infinity();
};

}  // namespace

std::vector<Blame> blame_members(const LinkTests& links, const std::vector<char>& is_aside, double now) {
  const std::size_t n = is_aside.size();
  std::vector<Pair> pairs(n * n);
  for (const auto& [key, test] : links) {
    if (now - test->stamp > kMaxAge) continue;
    for (Pair* pair : {&pairs[key[1] * n + key[2]], &pairs[key[2] * n + key[1]]}) {
      pair->in_open += test->fault_in_open, pair->behind_obstacle += test->fault_behind_obstacle,
          pair->links += 1.0;
      if (test->failures > 0.0) pair->failing_since = std::min(pair->failing_since, test->failing_since);
    }
  }
  std::vector<Blame> blames(n);
  for (std::size_t a = 0; a < n; ++a) {
    double in_open = 0.0, behind_obstacle = 0.0;
    for (std::size_t b = 0; b < n; ++b) {
      const Pair& pair = pairs[a * n + b];
      if (pair.links == 0.0 || (is_aside[b] && !is_aside[a])) continue;
      in_open += pair.in_open / pair.links, behind_obstacle += pair.behind_obstacle / pair.links;
      blames[a].onset = std::min(blames[a].onset, pair.failing_since - kUnnoticed);
    }
    blames[a].evidence = std::min(in_open, behind_obstacle - kBehindObstacle);
    blames[a].fits = in_open < 0.0;
  }
  return blames;
}

std::vector<int> select_suspects(const std::vector<Blame>& blames, const std::vector<char>& is_aside,
                                 double fault_cost) {
  double most = 0.0;
  for (std::size_t k = 0; k < blames.size(); ++k)
    if (!is_aside[k]) most = std::max(most, blames[k].evidence);
  std::vector<int> suspects;
  for (std::size_t k = 0; k < blames.size() && most > fault_cost; ++k)
    if (!is_aside[k] && blames[k].evidence > most - kTie) suspects.push_back(static_cast<int>(k));
  // Members whose evidence differs at all have further links, which get some time to tell them apart.
  const auto differs = [&](int k) { return blames[k].evidence != most; };
  if (most < kPatience * fault_cost && std::any_of(suspects.begin(), suspects.end(), differs))
    suspects.clear();
  return suspects;
}

std::vector<double> find_faults(const std::vector<std::pair<LinkKey, Innovation>>& series, std::size_t n,
                                double fault_cost) {
  std::map<LinkKey, LinkTest> tests;
  LinkTests links;
  std::vector<char> is_aside(n);
  std::vector<double> onsets(n, std::numeric_limits<double>::infinity());
  for (auto each = series.begin(); each != series.end(); ++each) {
    const auto& [key, innovation] = *each;
    const auto [entry, is_new] = tests.try_emplace(key);
    if (is_new) links.emplace_back(key, &entry->second);
    entry->second.observe(innovation);
    if (each + 1 != series.end() &&
        keyframe_before(each[1].second.stamp) == keyframe_before(innovation.stamp))
      continue;
    const std::vector<Blame> blames = blame_members(links, is_aside, innovation.stamp);
    for (const int k : select_suspects(blames, is_aside, fault_cost)) {
      is_aside[k] = 1;
      onsets[k] = blames[k].onset;
    }
  }
  return onsets;
}

}  // namespace dgorl
