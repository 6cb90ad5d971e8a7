// The replicas of a track, which show the mistakes that its covariance cannot.
//
// A mixture that has dropped the right hypothesis knows nothing of it. Mixtures that have seen different
// measurements make different mistakes, so their disagreement shows it. Two replicas therefore take turns on
// each link, and get all odometry, fixes and relative poses. They decide nothing, and only enter the
// published poses. They try no lasting choices, and spend their small budget on links and poses.
#pragma once

#include "dgorl/tracking/correction.hpp"
#include "dgorl/tracking/keyframe.hpp"
#include "dgorl/tracking/moments.hpp"

namespace dgorl {

struct Replica {
  Mixture mixture;      // in the frame of its track
  double misfit = 0.0;  // by how much it has lately predicted its measurements worse than the track [nats]
};

using Replicas = std::vector<Replica>;

// Returns the replicas with which a track starts. A single member has no links, and needs none.
Replicas replicate(const Mixture& track);

// Lets the replicas begin a span that their track has just begun.
void begin_span(Replicas& replicas, const Mixture& track, const Component& component, const Span& span);

// Corrects a track with a scalar measurement, and the replicas whose turn it is. Both take one that follows a
// pause.
Verdict correct(Mixture& track, Replicas& replicas, const Observation& observation, const Span& span,
                bool is_used);

// Corrects a track and its replicas with a fix.
LinkInnovation correct(Mixture& track, Replicas& replicas, const FixObservation& z, bool is_used);

// Replaces each replica by a copy of the track if the measurements refute it, or if the track has settled on
// other lasting choices. Call it after each span.
void renew_refuted(Replicas& replicas, const Mixture& track);

// Returns the hypotheses of a track and of its replicas. A replica that fits has the same share as its track.
Pool pool(const Mixture& track, const Replicas& replicas);

}  // namespace dgorl
