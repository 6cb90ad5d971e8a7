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
  // Returns the distances [m] from `from` at which the `most` first obstacles begin, except for one around
  // it.
  std::vector<double> find_entries(const Vector2& from, const Vector2& to, std::size_t most) const;
  // Returns the distance [m] from a world position to the nearest obstacle, within a cell's side and 6 %. A
  // large distance may be understated.
  double clearance(const Vector2& position) const;
  // Returns that of the nearest cell. The outside is then no better a place than the edge of the map.
  double clearance_inside(const Vector2& position) const;

  // The area [m^2] of the map, and the world position at some shares of its width and its height.
  double area() const { return square(resolution_) * rows_ * columns_; }
  Vector2 position_at(double across, double up) const {
    return origin_.transform(resolution_ * Vector2(across * columns_, up * rows_));
  }
  // Return whether a robot can be at a world position, and on which length [m] of a line it cannot. For
  // these, the outside of the map is solid, or a path there would fit better than any in the building.
  bool is_free(const Vector2& position) const { return cells_to_solid(to_cells(position)) > 0.0; }
  double solid_length(const Vector2& from, const Vector2& to) const;

 private:
  Vector2 to_cells(const Vector2& position) const {
    return origin_.unrotate(position - origin_.position()) / resolution_;
  }
  double cells_to_solid(const Vector2& at) const;
  // Calls `visit` with the share of a line at which each obstacle begins, until it returns false. Returns
  // whether the line ends inside an obstacle.
  template <class Visit>
  bool walk(const Vector2& from, const Vector2& to, const Visit& visit) const;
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
