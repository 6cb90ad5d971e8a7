// The likelihood of ranges whose links may be blocked for long stretches, given the residuals of a solution.
//
// Each link is a hidden Markov chain between line of sight and NLOS, with one step per second. It observes
// the excess of the measured over the predicted distance, as a trimmed mean over that second. In line of
// sight, the excess is noise. An obstacle makes it jump to a positive value, which then changes slowly. A
// blocked link therefore still measures how the distance changes, and a wrong solution cannot call every long
// range NLOS. The chain is summed out, so the cost is comparable between solutions that disagree about the
// blocked stretches.
#pragma once

#include <vector>

#include "dgorl/elimination/arrays.hpp"
#include "dgorl/graph/kernels.hpp"

namespace dgorl {

// A whitened residual, which is negative if the range is too long, and the standard deviation [m].
struct RangeError {
  double residual, sigma;
};

class Stretches {
 public:
  // Each row describes one range: the number of its link, its time [s], and the probability of NLOS that
  // its radio reports. That time stands still while the link is parked. The ranges of a link must be in time
  // order.
  explicit Stretches(const Rows<3>& rows);

  // For one range, the derivative of the cost by its residual, a positive approximation of the second
  // derivative, and the probability of NLOS.
  struct Pull {
    double slope, stiffness, nlos;
  };
  // Returns the negative log likelihood. If `pulls` is given, it receives one entry per range.
  double cost(const std::vector<RangeError>& errors, std::vector<Pull>* pulls = nullptr,
              Weighting weighting = Weighting::kIrls) const;

 private:
  // The ranges of one link in one second.
  struct Block {
    int first, count;     // of its entries in `order_`
    double elapsed;       // since the link's previous block [s], or infinity
    double begins, ends;  // the probabilities that NLOS has begun or ended meanwhile
    double jumps;     // the probability that the NLOS bias has jumped meanwhile, if the link stays blocked
    double reported;  // the likelihood ratio of NLOS according to the radio
  };
  std::vector<int> order_;
  std::vector<Block> blocks_;
};

}  // namespace dgorl
