#include "dgorl/store/table.hpp"

#include <algorithm>
#include <limits>
#include <stdexcept>
#include <tuple>

namespace dgorl {

std::uint16_t Table::number(const std::string& name) {
  if (const auto known = numbers_.find(name); known != numbers_.end()) return known->second;
  if (names_.size() > std::numeric_limits<std::uint16_t>::max())
    throw std::invalid_argument("measurements: must name at most 65536 robots");
  const auto fresh = static_cast<std::uint16_t>(names_.size());
  numbers_.emplace(name, fresh);
  names_.push_back(name);
  return fresh;
}

bool Table::before(const Measurement& one, const Measurement& other) const {
  const auto key = [this](const Measurement& r) {
    return std::tie(r.stamp, names_[r.a.robot], names_[r.b.robot], r.value, r.sigma, r.a.antenna, r.b.antenna,
                    r.nlos);
  };
  return key(one) < key(other);
}

std::pair<Table::Iterator, Table::Iterator> Table::between(double low, double high) const {
  const auto first =
      std::partition_point(rows_.begin(), rows_.end(), [=](const Measurement& r) { return r.stamp < low; });
  return {first,
          std::partition_point(first, rows_.end(), [=](const Measurement& r) { return r.stamp <= high; })};
}

std::pair<Table::Iterator, Table::Iterator> Table::equal_to(const Measurement& measurement) const {
  return std::equal_range(rows_.begin(), rows_.end(), measurement,
                          [this](const Measurement& a, const Measurement& b) { return before(a, b); });
}

std::size_t Table::count(const Measurement& measurement) const {
  const auto [first, last] = equal_to(measurement);
  return last - first;
}

void Table::list_unassigned(std::size_t from) {
  unassigned_.erase(std::lower_bound(unassigned_.begin(), unassigned_.end(), from), unassigned_.end());
  for (std::size_t k = from; k < rows_.size(); ++k)
    if (!rows_[k].is_assigned()) unassigned_.push_back(k);
}

void Table::insert(const std::vector<Measurement>& measurements) {
  std::vector<const Measurement*> fresh;
  for (const Measurement& measurement : measurements) fresh.push_back(&measurement);
  std::sort(fresh.begin(), fresh.end(),
            [this](const Measurement* a, const Measurement* b) { return before(*a, *b); });
  // Merge from the end, where most new rows belong.
  std::size_t old = rows_.size(), to = old + fresh.size();
  rows_.resize(to);
  for (; !fresh.empty(); fresh.pop_back()) {
    while (old > 0 && before(*fresh.back(), rows_[old - 1])) rows_[--to] = rows_[--old];
    rows_[--to] = *fresh.back();
    rows_[to].link = link_of(rows_[to]);
  }
  list_unassigned(old);
}

void Table::remove(const std::vector<Measurement>& measurements) {
  std::vector<std::size_t> gone;
  for (const Measurement& measurement : measurements)
    if (const auto [first, last] = equal_to(measurement); first != last)
      gone.push_back(first - rows_.begin());
  if (gone.empty()) return;
  std::sort(gone.begin(), gone.end());
  for (const std::size_t k : gone) invalidate(rows_[k]);
  std::size_t to = gone.front();
  for (std::size_t k = to; k < rows_.size(); ++k)
    if (!std::binary_search(gone.begin(), gone.end(), k)) rows_[to++] = rows_[k];
  rows_.resize(to);
  list_unassigned(gone.front());
}

void Table::keep(double low, double high) {
  const auto [first, last] = between(low, high);
  const auto dropped = first - rows_.begin();
  for (auto row = last; row != rows_.end(); ++row) invalidate(*row);
  for (Link& link : links_) link.forget(low);
  for (auto each = segments_.begin(); each != segments_.end();)
    each = each->second->end() < low ? segments_.erase(each) : std::next(each);
  rows_.erase(last, rows_.end());
  rows_.erase(rows_.begin(), rows_.begin() + dropped);
  list_unassigned(dropped > 0 ? 0 : rows_.size());
}

void Table::assign_segment(End& end, const Trajectory* trajectory, double stamp) {
  if (trajectory == nullptr) return;
  // A timestamp on the boundary between two segments belongs to the newer one.
  for (auto each = trajectory->segments().rbegin(); each != trajectory->segments().rend(); ++each) {
    const Segment& on = **each;
    if (on.empty() || stamp < on.begin || stamp > on.end() || on.is_off(stamp)) continue;
    end.segment = static_cast<int>(on.number);
    segments_[end.segment] = *each;
    return;
  }
}

float Table::speed_of(const Measurement& row) const {
  const auto speed = [&](const End& end) { return segment_of(end).recent_twist(row.stamp).head<2>().norm(); };
  return static_cast<float>(speed(row.a) + speed(row.b));
}

void Table::assign_segments(const std::vector<const Trajectory*>& trajectories) {
  std::size_t left = 0;
  for (const std::size_t k : unassigned_) {
    Measurement& row = rows_[k];
    for (End* end : {&row.a, &row.b})
      if (end->segment < 0) assign_segment(*end, trajectories[end->robot], row.stamp);
    if (!row.is_assigned()) unassigned_[left++] = k;
    if (row.link < 0 || !(row.is_assigned() || row.filtered)) continue;
    const float speed = row.is_assigned() ? speed_of(row) : 0.0F;
    if (row.is_assigned() && row.filtered && speed == row.speed) continue;
    row.speed = speed;
    row.filtered = row.is_assigned();
    invalidate(row);
  }
  unassigned_.resize(left);
  filter_links();
}

int Table::link_of(const Measurement& measurement) {
  if (model_ == LinkModel::kIndependent) return -1;
  const bool ordered = measurement.a.robot < measurement.b.robot;
  const End &first = ordered ? measurement.a : measurement.b,
            &second = ordered ? measurement.b : measurement.a;
  const std::array<int, 4> ends{first.robot, first.antenna, second.robot, second.antenna};
  const auto [entry, fresh] = link_numbers_.try_emplace(ends, static_cast<int>(links_.size()));
  if (fresh) links_.emplace_back();
  return entry->second;
}

void Table::invalidate(const Measurement& measurement) {
  if (measurement.link < 0) return;
  Link& link = links_[measurement.link];
  if (!link.needs(std::numeric_limits<double>::max())) invalid_.push_back(measurement.link);
  link.invalidate(measurement.stamp);
}

void Table::filter_links() {
  double since = std::numeric_limits<double>::infinity();
  for (const int link : invalid_) since = std::min(since, links_[link].rewind());
  for (std::size_t k = between(since, since).first - rows_.begin(); k < rows_.size(); ++k)
    if (Measurement& row = rows_[k]; row.filtered && links_[row.link].needs(row.stamp))
      row.result = links_[row.link].feed(model_, row.stamp, row.value, row.sigma,
                                         names_[row.a.robot] > names_[row.b.robot], row.speed);
  for (const int link : invalid_) links_[link].finish();
  invalid_.clear();
}

void Table::clear_segments(const std::string& robot, double since) {
  const auto named = numbers_.find(robot);
  if (named == numbers_.end()) return;
  const std::size_t first = between(since, since).first - rows_.begin();
  for (std::size_t k = first; k < rows_.size(); ++k)
    for (End* end : {&rows_[k].a, &rows_[k].b})
      if (end->robot == named->second) end->segment = -1;
  list_unassigned(first);
}

}  // namespace dgorl
