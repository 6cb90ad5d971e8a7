#include "dgorl/store/odometry.hpp"

#include <algorithm>
#include <cmath>
#include <stdexcept>

namespace dgorl {
namespace {

using StoredRow = Odometry::Row;

// Compares rows lexicographically, with NaN sorted last.
bool before(const StoredRow& one, const StoredRow& other) {
  return std::lexicographical_compare(
      one.begin(), one.end(), other.begin(), other.end(),
      [](double a, double b) { return a < b || (std::isnan(b) && !std::isnan(a)); });
}

bool same(const StoredRow& one, const StoredRow& other) { return !before(one, other) && !before(other, one); }

void sort_once_each(std::vector<StoredRow>& rows) {
  std::stable_sort(rows.begin(), rows.end(), before);
  rows.erase(std::unique(rows.begin(), rows.end(), same), rows.end());
}

}  // namespace

OdometryRow Odometry::parsed(const StoredRow& p) {
  for (int k = 0; k < 7; ++k)
    if (!std::isfinite(p[k])) throw std::invalid_argument("rows: must be finite");
  if (!(p[1] > p[0])) throw std::invalid_argument("rows: must end after they start");
  return {p[0],
          p[1],
          static_cast<std::int64_t>(p[2]),
          p[3] == 1.0 || p[3] == 3.0,
          {p[4], p[5], p[6]},
          {p[7], p[8], p[9], p[10], p[11], p[12]},
          p[3] >= 2.0};
}

StoredRow Odometry::operator[](std::size_t k) const {
  StoredRow row;
  row.fill(std::numeric_limits<double>::quiet_NaN());
  std::copy_n(rows_[k].begin(), 7, row.begin());
  const std::size_t without_covariance = rows_.size() - covariances_.size();
  if (k >= without_covariance) std::copy_n(covariances_[k - without_covariance].begin(), 6, row.begin() + 7);
  return row;
}

bool Odometry::has(const StoredRow& row) const {
  auto at = std::partition_point(rows_.begin(), rows_.end(), [&](const auto& r) { return r[0] < row[0]; });
  for (; at != rows_.end() && (*at)[0] == row[0]; ++at)
    if (same((*this)[at - rows_.begin()], row)) return true;
  return false;
}

void Odometry::append(const std::vector<StoredRow>& rows) {
  std::vector<OdometryRow> steps;
  for (const StoredRow& row : rows) {
    steps.push_back(parsed(row));
    std::copy_n(row.begin(), 7, rows_.emplace_back().begin());
    if (!covariances_.empty() || !std::isnan(row[7]))
      std::copy_n(row.begin() + 7, 6, covariances_.emplace_back().begin());
  }
  trajectory_.extend(steps);
}

std::vector<StoredRow> Odometry::take_all() {
  std::vector<StoredRow> all;
  for (std::size_t k = 0; k < size(); ++k) all.push_back((*this)[k]);
  rows_.clear();
  covariances_.clear();
  trajectory_.restart();
  return all;
}

double Odometry::add(std::vector<StoredRow> rows) {
  if (rows.empty()) return INFINITY;
  sort_once_each(rows);
  jumps_ += std::count_if(rows.begin(), rows.end(), [&](const StoredRow& row) { return is_jump(row); });
  const bool is_in_order = rows_.empty() || before((*this)[size() - 1], rows.front());
  if (is_in_order && !trajectory_.ends_off()) {  // An assumed standstill may reach into the new rows.
    const std::size_t known = trajectory_.segments().size();
    append(rows);
    return trajectory_.segments().size() > known ? trajectory_.segments()[known]->begin : INFINITY;
  }
  std::vector<StoredRow> all = take_all();
  all.insert(all.end(), rows.begin(), rows.end());
  sort_once_each(all);
  append(all);
  return -INFINITY;
}

bool Odometry::stay_until(double stamp) {
  trajectory_.stay_until(std::ceil(stamp * kKeyframesPerSecond) / kKeyframesPerSecond);
  return trajectory_.ends_off() && trajectory_.segments().back()->end() >= stamp;
}

bool Odometry::is_jump(const StoredRow& row) const {
  const OdometryRow own = parsed(row);
  return is_discontinuity(own, trajectory_.model_for(own, INFINITY));
}

bool Odometry::fly_from(double stamp) {
  const double earlier = std::min(stamp, trajectory_.flies_since);
  const bool is_affected = stamp != trajectory_.flies_since && !rows_.empty() && rows_.back()[1] >= earlier;
  std::vector<StoredRow> all = is_affected ? take_all() : std::vector<StoredRow>();
  jumps_ -= std::count_if(all.begin(), all.end(), [&](const StoredRow& row) { return is_jump(row); });
  trajectory_.flies_since = stamp;
  add(std::move(all));
  return is_affected;
}

void Odometry::replace(double since, std::vector<StoredRow> rows) {
  for (std::size_t k = 0; k < size(); ++k)
    if (rows_[k][1] > since && is_jump((*this)[k])) --jumps_;
  rewind(since);
  add(std::move(rows));
}

void Odometry::forget(std::int64_t before) {
  if (trajectory_.segments().empty()) return;
  trajectory_.forget(before);
  const double stamp = static_cast<double>(trajectory_.segments().front()->first()) / kKeyframesPerSecond -
                       trajectory_.model().lag;
  while (size() > 1 && rows_.front()[1] <= stamp) rows_.pop_front();
  while (covariances_.size() > size()) covariances_.pop_front();
}

void Odometry::rewind(double since) {
  std::vector<StoredRow> all = take_all();
  all.erase(std::remove_if(all.begin(), all.end(), [=](const StoredRow& row) { return row[1] > since; }),
            all.end());
  append(all);
}

}  // namespace dgorl
