// The measurements of one kind in time order, each assigned to the trajectory segments of its two
// robots.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "dgorl/links/link.hpp"
#include "dgorl/motion/segment.hpp"

namespace dgorl {

// One of the two robots of a measurement.
struct End {
  std::uint16_t robot = 0, antenna = 0;
  int segment = -1;  // the number of its segment, or -1 if none covers the time
};

// Rows are the largest part of an agent's memory, so they do not repeat what the segments know.
struct Measurement {
  double stamp, value, sigma;
  End a, b;
  double nlos = 0.5;      // the probability of NLOS that the radio reports
  int link = -1;          // index of its link in the table; -1 where no link model is used
  bool filtered = false;  // whether the link filter has processed it, using `speed`
  float speed = 0.0F;     // the sum of the speeds of both ends [m/s]
  LinkResult result = {};

  bool is_assigned() const { return a.segment >= 0 && b.segment >= 0; }
};

class Table {
 public:
  using Iterator = std::deque<Measurement>::const_iterator;

  explicit Table(LinkModel model = LinkModel::kIndependent) : model_(model) {}

  LinkModel model() const { return model_; }
  std::size_t link_count() const { return links_.size(); }
  const std::deque<Measurement>& rows() const { return rows_; }
  // Returns the range of rows with low <= stamp <= high.
  std::pair<Iterator, Iterator> between(double low, double high) const;

  // Returns a robot's number, which is assigned when its name first appears. Measurements are sorted by
  // timestamp, both robot names, value, sigma and antennas, so their order does not depend on these numbers.
  // Throws std::invalid_argument if there are too many names.
  std::uint16_t number(const std::string& name);
  const std::vector<std::string>& names() const { return names_; }
  // Returns the segment of an end of one of the rows. The end must have one.
  const Segment& segment_of(const End& end) const { return *segments_.at(end.segment); }

  void insert(const std::vector<Measurement>& measurements);
  // Removes one matching row per measurement, and ignores measurements that are not in the table.
  void remove(const std::vector<Measurement>& measurements);
  std::size_t count(const Measurement& measurement) const;
  // Keeps only the rows with low <= stamp <= high.
  void keep(double low, double high);

  // Assigns segments to the rows that lack them. `trajectories` is indexed by robot number.
  void assign_segments(const std::vector<const Trajectory*>& trajectories);
  // Clears a robot's segment assignments from a timestamp on, because its segments have changed.
  void clear_segments(const std::string& robot, double since);

 private:
  bool before(const Measurement& one, const Measurement& other) const;
  std::pair<Iterator, Iterator> equal_to(const Measurement& measurement) const;
  void list_unassigned(std::size_t from);
  void assign_segment(End& end, const Trajectory* trajectory, double stamp);
  // Returns the sum of the speeds [m/s] of both ends of an assigned row.
  float speed_of(const Measurement& row) const;
  int link_of(const Measurement& measurement);
  void invalidate(const Measurement& measurement);
  // Runs the link filters over the measurements that have changed.
  void filter_links();

  LinkModel model_;
  std::vector<Link> links_;
  std::map<std::array<int, 4>, int> link_numbers_;  // keyed by the robots and antennas of both ends
  std::vector<int> invalid_;                        // links that must be filtered again

  // A vector would need the memory twice while it grows.
  std::deque<Measurement> rows_;
  std::vector<std::size_t> unassigned_;  // ascending indices of the rows that lack a segment
  std::map<int, std::shared_ptr<const Segment>> segments_;  // the segments of the rows, by number
  std::vector<std::string> names_;
  std::unordered_map<std::string, std::uint16_t> numbers_;
};

}  // namespace dgorl
