// Random numbers that are the same with every compiler, unlike the distributions of the standard library.
#pragma once

#include <cstdint>

namespace dgorl::monte_carlo {

// This is SplitMix64 of Steele, Lea and Flood (OOPSLA 2014).
class Random {
 public:
  explicit Random(std::uint64_t seed) : state_(seed) {}

  // Returns a number from zero up to one.
  double uniform() { return static_cast<double>(next() >> 11U) * 0x1p-53; }

  // Returns a nearly normal number with unit variance, which is the sum of four uniform ones.
  float normal() {
    const std::uint64_t bits = next();
    const std::uint64_t pairs = (bits & kEveryOther) + (bits >> 16U & kEveryOther);
    const auto sum = static_cast<std::int32_t>((pairs & UINT32_MAX) + (pairs >> 32U));
    return static_cast<float>(sum - 2 * UINT16_MAX) * (1.7320508F / UINT16_MAX);
  }

 private:
  static constexpr std::uint64_t kEveryOther = 0x0000FFFF0000FFFF;

  std::uint64_t next() {
    std::uint64_t z = state_ += 0x9E3779B97F4A7C15;
    z = (z ^ z >> 30U) * 0xBF58476D1CE4E5B9;
    z = (z ^ z >> 27U) * 0x94D049BB133111EB;
    return z ^ z >> 31U;
  }

  std::uint64_t state_;
};

}  // namespace dgorl::monte_carlo
