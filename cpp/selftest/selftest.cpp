// A self-test of the core that needs no Python. It localizes a small team and prints the result for
// comparison with another build. Three robots drive on arcs for ten seconds and measure ranges, of which
// every seventh is a large outlier.
#include <cstdio>
#include <vector>

#include "dgorl/solver/optimize.hpp"

using namespace dgorl;

namespace {

constexpr int kRobots = 3, kKeyframes = 20;

// Returns pseudorandom numbers in [-1, 1), with the same sequence on every machine.
double random_uniform() {
  static std::uint64_t state = 1;
  state = state * 6364136223846793005ULL + 1442695040888963407ULL;
  return static_cast<double>(state >> 11) / 4503599627370496.0 - 1.0;
}

}  // namespace

int main() {
  std::vector<Pose> truth, poses;
  std::vector<std::int64_t> slots, i, j, a, b;
  std::vector<double> delta, information, range, sigma, height, at;
  for (int robot = 0; robot < kRobots; ++robot) {
    Pose pose(4.0 * robot, 3.0 * (robot % 2), 0.5 * robot);
    for (int k = 0; k < kKeyframes; ++k) {
      slots.push_back(k);
      truth.push_back(pose);
      if (k + 1 == kKeyframes) break;
      i.push_back(kKeyframes * robot + k);
      j.push_back(kKeyframes * robot + k + 1);
      const double step[] = {0.25, 0.0, 0.1 * (robot - 1) + 0.02 * (k % 5)};
      for (const double each : step) delta.push_back(each + 0.004 * random_uniform());
      information.insert(information.end(), {1e4, 0.0, 0.0, 0.0, 1e4, 0.0, 0.0, 0.0, 1e4});
      pose = pose.exp(step[0], step[1], step[2]);
    }
  }
  for (int k = 0; k < kKeyframes; ++k)
    for (int robot = 0; robot < kRobots; ++robot) {
      a.push_back(kKeyframes * robot + k);
      b.push_back(kKeyframes * ((robot + 1) % kRobots) + k);
      const double distance = (truth[a.back()].position() - truth[b.back()].position()).norm();
      range.push_back(distance + 0.05 * random_uniform() + (a.size() % 7 == 0 ? 5.0 : 0.0));
      sigma.push_back(0.05);
      height.push_back(0.0);
      at.insert(at.end(), {0.0, 0.0});
    }
  const std::vector<std::int64_t> none;
  bool fixed[kRobots * kKeyframes] = {true};  // Fixing the first pose defines the frame.
  Graph graph(indices(slots), Flags(fixed, kRobots * kKeyframes), indices(none), indices(none));
  graph.add_odometry(indices(i), indices(j), rows<3>(delta), rows<9>(information));
  graph.add_ranges(indices(a), indices(b), rows<2>(at), rows<2>(at), rows<1>(height), rows<1>(range),
                   rows<1>(sigma), {KernelType::kCauchy, 2.0});
  for (const Pose& pose : truth)
    poses.emplace_back(pose.x + 0.1 * random_uniform(), pose.y + 0.1 * random_uniform(), pose.theta);
  poses[0] = truth[0];
  Optimizer optimizer(graph);
  const Result result = optimizer.run(poses, {});
  const std::vector<int> newest = {kKeyframes - 1, 2 * kKeyframes - 1, 3 * kKeyframes - 1};
  const Matrix covariance = optimizer.covariance(poses, newest);
  std::printf("%s\n%.17g\n", name(result.reason), result.cost);
  for (const int k : newest) std::printf("%.17g\n%.17g\n%.17g\n", poses[k].x, poses[k].y, poses[k].theta);
  for (Eigen::Index k = 0; k < covariance.size(); ++k) std::printf("%.17g\n", covariance.data()[k]);
}
