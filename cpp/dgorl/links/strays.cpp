#include "dgorl/links/strays.hpp"

#include "dgorl/links/nlos.hpp"

namespace dgorl {
namespace {

// The neighbors of a range are up to this many ranges of its link on each side, within this time [s].
constexpr int kNeighbors = 4;
constexpr double kNeighborTime = 2.0;
constexpr double kAgreeingSigmas = 6.0;

// An obstacle that comes or goes does not make two ranges disagree.
bool agree(const Measurement& a, const Measurement& b) {
  const double motion = std::max(a.speed, b.speed) * std::abs(a.stamp - b.stamp);
  return std::abs(a.value - b.value) <=
         kLargestUsualNlosBias + kAgreeingSigmas * std::max(a.sigma, b.sigma) + motion;
}

// Two absurd values may agree by chance, so a range with many neighbors needs two of them.
bool is_stray(const std::vector<const Measurement*>& rows, const std::vector<int>& link, int index) {
  const Measurement& own = *rows[link[index]];
  const int last = std::min(index + kNeighbors, static_cast<int>(link.size()) - 1);
  int neighbors = 0, agreeing = 0;
  for (int k = std::max(index - kNeighbors, 0); k <= last && agreeing < 2; ++k) {
    const Measurement& other = *rows[link[k]];
    if (k == index || std::abs(other.stamp - own.stamp) > kNeighborTime) continue;
    ++neighbors;
    agreeing += agree(own, other);
  }
  return agreeing < (neighbors > kNeighbors ? 2 : neighbors > 1 ? 1 : 0);
}

}  // namespace

std::vector<char> find_strays(const std::vector<const Measurement*>& rows, const Table& table) {
  std::vector<char> out(rows.size());
  if (table.model() != LinkModel::kRanges) return out;
  std::vector<std::vector<int>> links(table.link_count());
  for (std::size_t k = 0; k < rows.size(); ++k) links[rows[k]->link].push_back(static_cast<int>(k));
  for (const std::vector<int>& link : links)
    for (int k = 0; k < static_cast<int>(link.size()); ++k) out[link[k]] = is_stray(rows, link, k);
  return out;
}

}  // namespace dgorl
