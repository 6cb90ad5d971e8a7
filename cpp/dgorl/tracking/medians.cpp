#include "dgorl/tracking/medians.hpp"

#include <algorithm>

namespace dgorl {
namespace {

double value_of(const LinkRow& each) { return each.row->value - each.row->result.asymmetry; }

const LinkRow* find_middle(const LinkRow* first, const LinkRow* last) {
  if (last - first <= 2) return last - 1;
  std::vector<const LinkRow*> order;
  for (const LinkRow* each = first; each != last; ++each) order.push_back(each);
  std::sort(order.begin(), order.end(), [](const LinkRow* a, const LinkRow* b) {
    return std::pair(value_of(*a), a) < std::pair(value_of(*b), b);
  });
  return std::max(order[(order.size() - 1) / 2], order[order.size() / 2]);
}

}  // namespace

Median find_median(const LinkRow* first, const LinkRow* last, const Agreement& agreement) {
  const LinkRow& middle = *find_middle(first, last);
  Median out{middle.link, *middle.row, middle.a, middle.b, {}, {}, {}};
  const int source = static_cast<int>(middle.link[0]);
  double weights = 0.0, change = 0.0, delay = 0.0, nlos = 0.0;
  for (const LinkRow* each = first; each != last; ++each) {
    const Measurement& row = *each->row;
    const double difference = value_of(*each) - value_of(middle), apart = row.stamp - middle.row->stamp;
    const double noise = agreement.noise * std::max(row.sigma, middle.row->sigma);
    const bool agrees =
        std::abs(difference) <= std::hypot(noise, agreement.slow) + agreement.rate * std::abs(apart);
    (agrees ? out.averaged : out.strays).push_back(key_of(row, source));
    if (!agrees) continue;
    out.scatter.add(difference, apart, row.sigma);
    const double weight = square(middle.row->sigma / row.sigma);
    weights += weight;
    change += weight * difference;
    delay += weight * apart;
    nlos += weight * row.nlos;
  }
  out.row.value += change / weights;
  out.row.stamp += delay / weights;
  out.row.nlos = nlos / weights;
  out.row.sigma *= std::sqrt(static_cast<double>(out.averaged.size()) / weights);
  return out;
}

}  // namespace dgorl
