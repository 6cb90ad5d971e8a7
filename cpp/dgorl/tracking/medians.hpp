// Combines the measurements of one link between two keyframes into one.
//
// A fast radio repeats its slow error, so its single measurements hold little news and cost much. Those that
// agree with their median are averaged, and so are their times. The others are strays.
#pragma once

#include <vector>

#include "dgorl/faults/link_test.hpp"
#include "dgorl/tracking/scatter.hpp"
#include "dgorl/window/window.hpp"

namespace dgorl {

// A row of a table, with its members.
struct LinkRow {
  LinkKey link;
  const Measurement* row;
  int a, b;
};

struct Median {
  LinkKey link;
  // The median's row with the mean value and time, and with the typical sigma of one measurement.
  Measurement row;
  int a, b;
  std::vector<RowKey> averaged, strays;
  Scatter scatter;
};

// By how much two sound measurements of a link can differ: by `noise` [sigma], by `slow` in their unit, and
// by `rate` for each second between them.
struct Agreement {
  double noise, slow, rate;
};

// Returns the median of some rows of one link, which are in time order. Of two in the middle, it is the
// later.
Median find_median(const LinkRow* first, const LinkRow* last, const Agreement& agreement);

}  // namespace dgorl
