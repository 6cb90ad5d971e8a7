#include "dgorl/graph/layout.hpp"

#include <algorithm>
#include <cstdlib>
#include <stdexcept>
#include <string>
#include <utility>

namespace dgorl {

// Finds the groups of connected poses by union-find with path halving. The smallest index of a group is its
// root.
void Layout::link(const Indices& linked) {
  const auto root = [&](int k) {
    while (group_[k] != k) k = group_[k] = group_[group_[k]];
    return k;
  };
  group_ = first_of_;
  for (Eigen::Index k = 0; k + 1 < linked.size(); k += 2) {
    if (std::min(linked[k], linked[k + 1]) < 0 || std::max(linked[k], linked[k + 1]) >= poses())
      throw std::invalid_argument("linked: must be pose indices (row " + std::to_string(k / 2) + ")");
    const int a = first_of_[linked[k]], b = first_of_[linked[k + 1]];
    if (block_[a] == kNoBlock || block_[b] == kNoBlock) continue;
    const int one = root(a), other = root(b);
    group_[std::max(one, other)] = std::min(one, other);
  }
  for (int k = 0; k < poses(); ++k) group_[k] = root(k);
}

Layout::Layout(const Indices& slots, const Flags& fixed, const Indices& first_beacon_pose,
               const Indices& linked) {
  if (slots.size() != fixed.size()) throw std::invalid_argument("fixed: must have one entry per pose");
  if (first_beacon_pose.size() != 0 && first_beacon_pose.size() != slots.size())
    throw std::invalid_argument("first_beacon_pose: must be empty or have one entry per pose");
  const int n = static_cast<int>(slots.size());
  slot_.assign(slots.data(), slots.data() + n);
  std::vector<bool> is_fixed(n);  // If one pose of a beacon is fixed, all of them are.
  for (int k = 0; k < n; ++k) {
    const std::int64_t first = first_beacon_pose.size() ? first_beacon_pose[k] : -1;
    if (first < -1 || first > k || (first >= 0 && first_beacon_pose[first] != first))
      throw std::invalid_argument("first_beacon_pose: must be -1 or the first pose of the same beacon (row " +
                                  std::to_string(k) + ")");
    first_of_.push_back(first < 0 ? k : static_cast<int>(first));
    is_fixed[first_of_[k]] = is_fixed[first_of_[k]] || fixed[k];
  }
  block_.assign(n, kNoBlock);
  column_.assign(n, 0);
  std::vector<int> free;
  free.reserve(n);
  const auto is_beacon = [&](int k) { return first_beacon_pose.size() != 0 && first_beacon_pose[k] >= 0; };
  for (int k = 0; k < n; ++k) {
    if (slots[k] < (fixed[k] ? -1 : 0))
      throw std::invalid_argument("slots: must not be negative, except that a fixed pose may have -1 (row " +
                                  std::to_string(k) + ")");
    if (!is_fixed[first_of_[k]] && first_of_[k] == k) free.push_back(k);
  }
  if (linked.size() > 0) {
    for (int pose : free) block_[pose] = 0;  // Mark the poses as free. Their blocks are assigned below.
    link(linked);
  }
  // The sort key is the chain and the slot. Beacons come after all chains.
  std::vector<std::pair<int, std::int64_t>> keys(n, {n, kNoSlot});
  for (int pose : free)
    if (!is_beacon(pose)) keys[pose] = {group_.empty() ? 0 : group_[pose], slots[pose]};
  std::stable_sort(free.begin(), free.end(), [&](int a, int b) { return keys[a] < keys[b]; });
  for (auto from = free.begin(), to = from; from != free.end(); from = to) {
    to = std::find_if(from, free.end(), [&](int pose) { return keys[pose] != keys[*from]; });
    Panel panel;
    panel.size = 3 * static_cast<int>(to - from);
    panel.start = variables_;
    panel.slot = keys[*from].second;
    panel.poses.assign(from, to);
    for (std::size_t k = 0; k < panel.poses.size(); ++k) {
      block_[panel.poses[k]] = blocks();
      column_[panel.poses[k]] = 3 * static_cast<int>(k);
    }
    variables_ += panel.size;
    panels_.push_back(std::move(panel));
  }
  if (!panels_.empty() && panels_.back().slot == kNoSlot) border_ = blocks() - 1;
  for (int k = 0; k < n; ++k) {
    block_[k] = block_[first_of_[k]];
    column_[k] = column_[first_of_[k]];
  }
  for (int b = 0; b < blocks(); ++b) {
    Panel& panel = panels_[b];
    if (b + 1 < blocks() && keys[panels_[b + 1].poses[0]].first == keys[panel.poses[0]].first)
      panel.next = panels_[b + 1].size;
    panel.rows = panel.size + panel.next + (has_border() && b != border_ ? border().size : 0);
    panel.offset = values_;
    values_ += panel.rows * panel.size;
    // The rows of the next slot start out as zero, and couple() extends them.
    panel.first.assign(panel.rows / 3, 0);
    std::fill_n(panel.first.begin() + panel.size / 3, panel.next / 3, panel.size);
    panel.end.assign(panel.size / 3, panel.size);
    panel.entries.reserve(4 * panel.poses.size());
  }
  numbers_.assign(values_ / 9, -1);
  for (const Panel& panel : panels_)
    for (int pose : panel.poses) fill(cell(pose, pose));
}

void Layout::fill(const Cell& at) {
  int& entry = numbers_[at.number()];
  if (entry >= 0) return;
  entry = entries_++;
  panels_[at.block].entries.push_back({entry, at.locate().offset});
}

int Layout::entry(int pose_a, int pose_b, int* row_pose) const {
  if (fixed(pose_a) || fixed(pose_b) || !linked(pose_a, pose_b)) return -1;
  const Cell at = cell(pose_a, pose_b);
  if (row_pose) *row_pose = at.row_pose;
  return numbers_[at.number()];
}

bool Layout::adjacent(int pose_a, int pose_b) const {
  return fixed(pose_a) || fixed(pose_b) || !linked(pose_a, pose_b) ||
         std::max(block_[pose_a], block_[pose_b]) == border_ ||
         std::abs(block_[pose_a] - block_[pose_b]) <= 1;
}

int Layout::in_slot(int pose, std::int64_t slot) const {
  for (int k = first_of_[pose]; k < poses(); ++k)
    if (first_of_[k] == first_of_[pose] && slot_[k] == slot) return k;
  return first_of_[pose];
}

Layout::Cell Layout::cell(int pose_a, int pose_b) const {
  const bool a_is_row =
      block_[pose_a] != block_[pose_b] ? block_[pose_a] > block_[pose_b] : column_[pose_a] >= column_[pose_b];
  const int row = a_is_row ? pose_a : pose_b, col = a_is_row ? pose_b : pose_a;
  const Panel& panel = panels_[block_[col]];
  int r = column_[row];
  if (block_[row] != block_[col]) r += panel.size + (block_[row] == border_ ? panel.next : 0);
  return {block_[col], panel.rows, panel.offset, row, r, column_[col]};
}

BlockLocation Layout::locate(int pose_a, int pose_b, int* row_pose) const {
  if (fixed(pose_a) || fixed(pose_b) || !linked(pose_a, pose_b)) return {};
  const Cell at = cell(pose_a, pose_b);
  if (row_pose) *row_pose = at.row_pose;
  return at.locate();
}

void Layout::couple(int pose_a, int pose_b) {
  if (fixed(pose_a) || fixed(pose_b)) return;
  if (!linked(pose_a, pose_b))
    throw std::invalid_argument("linked: must connect all poses that share a factor, but does not connect " +
                                std::to_string(pose_a) + " and " + std::to_string(pose_b));
  fill(cell(pose_a, pose_b));
  if (block_[pose_a] == block_[pose_b]) return;
  const int row = block_[pose_a] > block_[pose_b] ? pose_a : pose_b, col = row == pose_a ? pose_b : pose_a;
  if (block_[row] == border_) return;
  Panel& panel = panels_[block_[col]];
  int& first = panel.first[(panel.size + column_[row]) / 3];
  first = std::min(first, column_[col]);
  const int end = panel.size + column_[row] + 3;
  for (int k = column_[col] / 3; k < panel.size / 3 && panel.end[k] < end; ++k) panel.end[k] = end;
}

}  // namespace dgorl
