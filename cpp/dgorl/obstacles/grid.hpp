// The obstacles of an occupancy map, and how many of them a straight line crosses.
#pragma once

#include <cstdint>
#include <vector>

#include "dgorl/se2.hpp"

namespace dgorl {

class ObstacleGrid {
 public:
  // `cells` lists the rows from the least y on, and a free cell is zero. `origin` is the world pose of the
  // first cell's outer corner, and `resolution` is a cell's side [m].
  ObstacleGrid(const std::uint8_t* cells, int rows, int columns, double resolution, const Pose& origin);

  // Returns the number of obstacles between two world positions. No antenna lies inside an obstacle, so one
  // that contains an end does not count. Everything outside the map is free.
  int count_between(const Vector2& from, const Vector2& to) const;
  // Returns the distance [m] from a world position to the nearest obstacle, within a cell's side and 6 %. A
  // large distance may be understated.
  double clearance(const Vector2& position) const;

 private:
  bool contains(int x, int y) const { return x >= 0 && y >= 0 && x < columns_ && y < rows_; }
  std::size_t index(int x, int y) const { return static_cast<std::size_t>(y) * columns_ + x; }
  void remove_specks();
  void measure_clearances();

  int rows_, columns_;
  double resolution_;
  Pose origin_;
  std::vector<bool> is_solid_;
  std::vector<std::uint8_t> clearances_;  // in thirds of a cell's side
};

}  // namespace dgorl
