// The likelihood of ranges whose links may be blocked for long stretches, given the residuals of a
// hypothesis.
//
// Each link is a hidden Markov chain between line of sight and NLOS. In line of sight, a residual has the
// Cauchy kernel's distribution. In NLOS, the range is an upper bound on the distance, and its slowly varying
// excess is one piece of evidence every few seconds, whatever the rate of the link. The chain is summed out,
// so the cost is comparable between hypotheses that disagree about which stretches are blocked.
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
  // Each row describes one range: the number of its link, its timestamp [s], and the probability of NLOS that
  // its radio reports. The ranges of a link must be in time order.
  explicit Stretches(const Rows<3>& rows);

  // Returns the negative log likelihood. If `nlos` is given, it receives each range's probability of NLOS.
  double cost(const std::vector<RangeError>& errors, std::vector<double>* nlos) const;

  // The derivative of the cost by one residual, and a positive approximation of the second derivative.
  struct Pull {
    double slope, stiffness;
  };
  Pull pull(std::size_t range, const RangeError& error, double nlos, Weighting weighting) const;

 private:
  struct Sample {
    int previous;         // index of the link's previous range, or -1
    double duration;      // the time that this range stands for [s]
    double begins, ends;  // the probabilities that NLOS has begun or ended since the previous range
    double likelihood;    // the part of the likelihood of NLOS that does not depend on the residual
  };
  std::vector<Sample> samples_;
};

}  // namespace dgorl
