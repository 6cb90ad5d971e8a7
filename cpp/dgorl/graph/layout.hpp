// The variable ordering and sparsity structure of the normal equations.
//
// Free poses are sorted by group, time slot and index, where a group is a set of poses that factors connect.
// Each occupied slot of a group is one block, and the blocks of a group form a chain. A beacon is stationary,
// so all of its poses share the same variables. Beacons therefore form the last block, called the border,
// which is coupled to all other blocks.
#pragma once

#include <cstdint>
#include <limits>
#include <vector>

#include "dgorl/elimination/arrays.hpp"

namespace dgorl {

constexpr int kNoBlock = std::numeric_limits<int>::max();
constexpr std::int64_t kNoSlot = std::numeric_limits<std::int64_t>::max();

// The location of a 3x3 block in the Cholesky factor. A negative offset means that it is not stored, because
// a pose is fixed or the two poses are not connected.
struct BlockLocation {
  int offset = -1;
  int stride = 0;
};

// One block column of the lower triangle, stored column-major with `rows` rows. It holds a slot's diagonal
// block (size x size), then its coupling to the next slot (next x size), then its coupling to the border.
struct Panel {
  int size = 0, next = 0, rows = 0;
  int offset = 0;  // index of its first value in the Cholesky factor
  int start = 0;   // index of its first variable
  std::int64_t slot = 0;
  std::vector<int> poses;
  // For the rows of each pose, the first column that is not structurally zero. The Cholesky factor preserves
  // these zeros, which halves the work where only odometry couples two slots. The border's rows are dense.
  std::vector<int> first;
  // For the columns of each pose, the row from which they are zero, not counting the border.
  std::vector<int> end;
  // A 3x3 block that factors fill, with its index in the Hessian and its offset in the Cholesky factor.
  struct Entry {
    int number, offset;
  };
  std::vector<Entry> entries;

  bool before(std::int64_t limit) const { return slot < limit || limit == kNoSlot; }
};

class Layout {
 public:
  // `first_beacon_pose` is empty, or gives for each pose the first pose with the same variables, or -1.
  // `linked` is empty, or a flattened list of pose pairs. Factors may then only join poses that these pairs
  // connect. A fixed pose does not connect other poses.
  Layout(const Indices& slots, const Flags& fixed, const Indices& first_beacon_pose, const Indices& linked);

  int poses() const { return static_cast<int>(block_.size()); }
  int variables() const { return variables_; }
  int values() const { return values_; }
  int blocks() const { return static_cast<int>(panels_.size()); }
  const Panel& panel(int block) const { return panels_[block]; }
  bool fixed(int pose) const { return block_[pose] == kNoBlock; }
  int block(int pose) const { return block_[pose]; }
  int column(int pose) const { return column_[pose]; }
  int start(int pose) const { return fixed(pose) ? -1 : panels_[block_[pose]].start + column_[pose]; }
  std::int64_t slot(int pose) const { return fixed(pose) ? kNoSlot : slot_[pose]; }

  bool has_border() const { return border_ != kNoBlock; }
  const Panel& border() const { return panels_[border_]; }
  // Returns the first pose that shares this pose's variables, which may be the pose itself.
  int first_of(int pose) const { return first_of_[pose]; }
  // Returns the pose with the same variables in the given slot, or the first such pose if that slot has none.
  int in_slot(int pose, std::int64_t slot) const;

  // Locates the 3x3 block of two free poses in the same or adjacent blocks. Its rows belong to `row_pose`.
  BlockLocation locate(int pose_a, int pose_b, int* row_pose) const;
  // Returns the index of that block in the Hessian, or -1 if no factor fills it. The diagonal block of a free
  // pose has index start / 3.
  int entry(int pose_a, int pose_b, int* row_pose) const;
  int entries() const { return entries_; }
  // Returns whether two free poses are in the same group, so that factors may connect them directly or
  // indirectly.
  bool linked(int pose_a, int pose_b) const { return group_.empty() || group_[pose_a] == group_[pose_b]; }
  // Returns whether the block of two poses is either stored or known to be zero.
  bool adjacent(int pose_a, int pose_b) const;

  // Records that two poses share a factor. Throws std::invalid_argument if they are in different groups.
  void couple(int pose_a, int pose_b);

 private:
  void link(const Indices& linked);

  // A 3x3 block of the Cholesky factor. Its row and column within the panel are multiples of three.
  struct Cell {
    int block, rows, offset;  // These three describe the panel.
    int row_pose, row, column;

    BlockLocation locate() const { return {offset + column * rows + row, rows}; }
    // Returns its index among all 3x3 blocks, counted panel by panel and column by column.
    int number() const { return (offset + column * rows + 3 * row) / 9; }
  };
  Cell cell(int pose_a, int pose_b) const;
  void fill(const Cell& at);

  std::vector<Panel> panels_;
  std::vector<int> group_;  // the first pose of each pose's group; empty if there is only one group
  std::vector<int> block_, column_, first_of_;
  std::vector<std::int64_t> slot_;
  std::vector<int> numbers_;  // for each Cell::number(), the block's index in the Hessian, or -1
  int entries_ = 0;
  int border_ = kNoBlock;
  int variables_ = 0, values_ = 0;
};

}  // namespace dgorl
