#include "dgorl/obstacles/grid.hpp"

#include <algorithm>
#include <queue>
#include <utility>

namespace dgorl {
namespace {

// A signal passes around a thing that fits into a square of this side [m], such as a table's leg. That is
// about the radius of the first Fresnel zone of a UWB link of 8 m.
constexpr double kLargestSpeck = 0.3;
// A shorter gap [m] lies within one obstacle. A lidar draws walls twice, and with ragged faces.
constexpr double kLeastGap = 0.3;
// The ratio of these distances between neighboring cells is near the square root of two.
constexpr int kStraightStep = 3, kDiagonalStep = 4;
constexpr double kSafeShare = 0.94;  // The true distance is at least this share of theirs.

// Returns the shares of a line at which it enters and leaves the box from zero to `size`.
std::pair<double, double> clip_to_box(const Vector2& start, const Vector2& line, const Vector2& size) {
  double enters = 0.0;
  double leaves = 1.0;
  for (int axis = 0; axis < 2; ++axis) {
    if (line[axis] == 0.0) {
      if (start[axis] < 0.0 || start[axis] >= size[axis]) return {1.0, 0.0};
      continue;
    }
    const double at_zero = -start[axis] / line[axis];
    const double at_size = (size[axis] - start[axis]) / line[axis];
    enters = std::max(enters, std::min(at_zero, at_size));
    leaves = std::min(leaves, std::max(at_zero, at_size));
  }
  return {enters, leaves};
}

Vector2 clamp_to_cells(const Vector2& at, int columns, int rows) {
  return at.cwiseMax(0.0).cwiseMin(Vector2(columns - 0.5, rows - 0.5));
}

// One axis of a walk through all cells on a line (Amanatides and Woo, Eurographics 1987).
struct AxisWalk {
  int cell, step;
  double next, period;  // the share of the line at which the next cell begins, and that of one cell

  AxisWalk(double start, double line, double enters, int size)
      : cell(static_cast<int>(std::clamp(start + enters * line, 0.0, size - 1.0))),
        step(line > 0.0 ? 1 : -1),
        next(line == 0.0 ? INFINITY : (cell + (line > 0.0) - start) / line),
        period(std::abs(1.0 / line)) {}

  // Enters the next cell, and returns the share of the line at which it begins.
  double advance() {
    cell += step;
    return std::exchange(next, next + period);
  }
};

}  // namespace

ObstacleGrid::ObstacleGrid(const std::uint8_t* cells, int rows, int columns, double resolution,
                           const Pose& origin)
    : rows_(rows),
      columns_(columns),
      resolution_(resolution),
      origin_(origin),
      is_solid_(cells, cells + index(0, rows)) {
  remove_specks();
  measure_clearances();
}

// This is the chamfer distance transform of Borgefors (CVGIP 1986).
void ObstacleGrid::measure_clearances() {
  clearances_.reserve(is_solid_.size());
  for (const bool is_solid : is_solid_) clearances_.push_back(is_solid ? 0 : UINT8_MAX);
  const auto at = [&](int x, int y) { return contains(x, y) ? clearances_[index(x, y)] : UINT8_MAX; };
  const auto relax = [&](int x, int y, int back) {
    const int straight = std::min(at(x + back, y), at(x, y + back)) + kStraightStep;
    const int diagonal = std::min(at(x - 1, y + back), at(x + 1, y + back)) + kDiagonalStep;
    clearances_[index(x, y)] = static_cast<std::uint8_t>(std::min({at(x, y), straight, diagonal}));
  };
  for (int y = 0; y < rows_; ++y)
    for (int x = 0; x < columns_; ++x) relax(x, y, -1);
  for (int y = rows_ - 1; y >= 0; --y)
    for (int x = columns_ - 1; x >= 0; --x) relax(x, y, 1);
}

double ObstacleGrid::clearance(const Vector2& position) const {
  const Vector2 at = to_cells(position);
  if (!at.allFinite()) return INFINITY;
  const double outside = (at - clamp_to_cells(at, columns_, rows_)).cwiseAbs().maxCoeff();
  return std::max(clearance_inside(position), resolution_ * outside);
}

double ObstacleGrid::clearance_inside(const Vector2& position) const {
  const Vector2 at = to_cells(position);
  if (!at.allFinite()) return INFINITY;
  const Vector2 inside = clamp_to_cells(at, columns_, rows_);
  const double steps = clearances_[index(static_cast<int>(inside.x()), static_cast<int>(inside.y()))];
  return resolution_ * (steps / kStraightStep);
}

void ObstacleGrid::remove_specks() {
  using Cell = Eigen::Array2i;
  const double largest = kLargestSpeck / resolution_ + 1e-6;
  std::vector<bool> is_unvisited = is_solid_;
  std::queue<Cell> frontier;
  const auto visit = [&](int x, int y) {
    if (!contains(x, y) || !is_unvisited[index(x, y)]) return;
    is_unvisited[index(x, y)] = false;
    frontier.emplace(x, y);
  };
  // Visits all cells that are connected to one, and returns them if they form a speck.
  const auto find_speck = [&](const Cell& first) {
    std::vector<Cell> speck;
    Cell low = first;
    Cell high = first;
    for (visit(first.x(), first.y()); !frontier.empty(); frontier.pop()) {
      const Cell cell = frontier.front();
      low = low.min(cell);
      high = high.max(cell);
      speck.push_back(cell);
      if ((high - low).maxCoeff() + 1 > largest) speck.clear();
      for (int dy = -1; dy <= 1; ++dy)
        for (int dx = -1; dx <= 1; ++dx) visit(cell.x() + dx, cell.y() + dy);
    }
    return speck;
  };
  for (int y = 0; y < rows_; ++y)
    for (int x = 0; x < columns_; ++x)
      if (is_unvisited[index(x, y)])
        for (const Cell& cell : find_speck({x, y})) is_solid_[index(cell.x(), cell.y())] = false;
}

double ObstacleGrid::cells_to_solid(const Vector2& at) const {
  const double to_edge = std::min({at.x(), at.y(), columns_ - at.x(), rows_ - at.y()});
  if (!(to_edge > 0.0) || !at.allFinite()) return 0.0;
  const double steps = clearances_[index(static_cast<int>(at.x()), static_cast<int>(at.y()))];
  return std::min(steps / kStraightStep, to_edge);
}

// This is sphere tracing (Hart, The Visual Computer 1996), in steps of at least one cell.
double ObstacleGrid::solid_length(const Vector2& from, const Vector2& to) const {
  const Vector2 start = to_cells(from);
  const Vector2 line = to_cells(to) - start;
  const double length = std::min(line.norm(), 1.0 * rows_ + columns_);
  double solid = 0.0;
  for (double done = 0.0; done < length;) {
    const double free = cells_to_solid(start + done / length * line);
    if (free == 0.0) solid += std::min(length - done, 1.0);
    done += std::max(kSafeShare * free - 1.0, 1.0);
  }
  return resolution_ * solid;
}

template <class Visit>
bool ObstacleGrid::walk(const Vector2& from, const Vector2& to, const Visit& visit) const {
  const Vector2 start = to_cells(from);
  const Vector2 line = origin_.unrotate(to - from) / resolution_;
  if (!start.allFinite() || !line.allFinite()) return false;
  const auto [enters, leaves] = clip_to_box(start, line, Vector2(columns_, rows_));
  if (enters >= leaves) return false;
  const double least_gap = kLeastGap / (to - from).norm();
  AxisWalk x(start.x(), line.x(), enters, columns_);
  AxisWalk y(start.y(), line.y(), enters, rows_);
  double solid_until = -INFINITY;
  for (double share = enters; share < leaves && contains(x.cell, y.cell);) {
    if (is_solid_[index(x.cell, y.cell)]) {
      const bool is_around_start = share == 0.0 && solid_until < 0.0;
      if (!is_around_start && share - solid_until > least_gap && !visit(share)) return false;
      solid_until = std::min(x.next, y.next);
    }
    share = x.next < y.next ? x.advance() : y.advance();
  }
  return solid_until >= 1.0;
}

int ObstacleGrid::count_between(const Vector2& from, const Vector2& to) const {
  int count = 0;
  const bool ends_inside = walk(from, to, [&](double) { return ++count > 0; });
  return std::max(count - ends_inside, 0);
}

std::vector<double> ObstacleGrid::find_entries(const Vector2& from, const Vector2& to,
                                               std::size_t most) const {
  const double length = (to - from).norm();
  std::vector<double> entries;
  walk(from, to, [&](double share) {
    entries.push_back(share * length);
    return entries.size() < most;
  });
  return entries;
}

}  // namespace dgorl
