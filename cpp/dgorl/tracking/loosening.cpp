#include "dgorl/tracking/loosening.hpp"

namespace dgorl {

LinkedGroup::LinkedGroup(Mixture& mixture, int member, double now)
    : mixture_(mixture), member_(member), now_(now) {
  const std::vector<int> labels = mixture.label_groups(now - mixture.model->statistics.fix_pause_s);
  for (int k = 0; k < mixture.size(); ++k)
    if (labels[k] == labels[member]) members_.push_back(k);
}

bool LinkedGroup::is_held_without(const FixSource& own) const {
  const double since = now_ - mixture_.model->statistics.fix_pause_s;
  for (const int k : members_) {
    if (mixture_.members[k].is_surveyed) return true;
    for (const FixSource& source : mixture_.members[k].fix_sources)
      if (&source != &own && source.stamp > since && !source.is_wrong() && !source.is_degraded()) return true;
  }
  return false;
}

void LinkedGroup::loosen(const Vector3& motion) const {
  std::vector<double> change(mixture_.best().gaussian.size());
  for (Hypothesis& h : mixture_.hypotheses) {
    const Vector2 shift = h.pose(mixture_.size()).rotate(motion.head<2>());
    for (const int k : members_) {
      const Vector2 step = shift + motion.z() * quarter_turn(h.position(k) - h.position(member_));
      Eigen::Map<Vector3>{&change[x_state(k)]} = Vector3(step.x(), step.y(), motion.z());
    }
    h.gaussian.add_rank_one(change.data(), 0.0, 1.0);
  }
}

}  // namespace dgorl
