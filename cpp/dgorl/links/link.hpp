// Filters the measurements of one radio link (a pair of antennas) over time. It labels stale ranges,
// and estimates how strongly successive RSSI values are correlated.
#pragma once

#include <deque>
#include <limits>

#include "dgorl/links/asymmetry.hpp"
#include "dgorl/links/staleness.hpp"

namespace dgorl {

// Shadowing is a Gauss-Markov process in the distance that both ends travel (Gudmundson, 1991). Its
// correlation falls to 1/e after this distance [m], or after this time [s], because the surroundings move
// too.
constexpr double kShadowingDistance = 5.0, kShadowingTime = 60.0;

// kIndependent uses no filter, kRanges checks ranges that obstacles can block, and kShadowing models
// correlated RSSI.
enum class LinkModel { kIndependent = 0, kRanges = 1, kShadowing = 2 };

// The result for one measurement. It depends only on the measurements of its link up to that one.
struct LinkResult {
  StaleLabels stale = 0;
  float correlated = 1.0F;  // number of measurements per independent sample of the shadowing
  float asymmetry = 0.0F;   // the error of a range that the opposite direction has with the opposite sign [m]
};

// The filter of one link. Snapshots let it run again from an earlier time when a measurement arrives late.
class Link {
 public:
  // Marks the measurements from this timestamp on as changed.
  void invalidate(double since);
  // Restores the filter to its state before the first changed measurement. Returns the timestamp from which
  // measurements must be fed again.
  double rewind();
  // Returns whether a measurement with this timestamp must be passed to feed() again.
  bool needs(double stamp) const { return stamp >= invalid_from_; }
  // `is_reversed` tells the two directions of the link apart. `speed` [m/s] is the sum of those of both ends.
  LinkResult feed(LinkModel model, double stamp, double value, double sigma, bool is_reversed, double speed);
  void finish() { invalid_from_ = kNever; }
  // Drops the snapshots whose following measurements begin before this timestamp.
  void forget(double before);

 private:
  static constexpr double kNever = std::numeric_limits<double>::infinity();

  struct State {
    double stamp = -kNever;
    Staleness staleness;
    Asymmetry asymmetry;
    double count = 0.0, step = 0.0;  // measurements so far, and the mean distance traveled between two [m]
  };
  struct Snapshot {
    State state;
    double next;  // timestamp of the first measurement after it
  };

  State state_;
  std::deque<Snapshot> snapshots_;
  double invalid_from_ = kNever;
};

}  // namespace dgorl
