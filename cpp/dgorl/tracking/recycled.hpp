// Vectors whose memory is recycled. The tracker copies and drops hypotheses at every measurement, and the
// general allocator is slow for blocks of their size.
#pragma once

#include <algorithm>
#include <cstddef>
#include <new>
#include <vector>

namespace dgorl {

// Returns memory that begins at a cache line. The block that this thread has returned last is preferred,
// because it is still in the cache.
void* take_block(std::size_t bytes);
void return_block(void* block, std::size_t bytes) noexcept;

template <class T>
struct Recycler {
  using value_type = T;

  Recycler() = default;
  template <class Other>
  Recycler(const Recycler<Other>&) {}

  T* allocate(std::size_t count) { return static_cast<T*>(take_block(count * sizeof(T))); }
  void deallocate(T* block, std::size_t count) noexcept { return_block(block, count * sizeof(T)); }
  template <class Other>
  void construct(Other* at) {
    new (at) Other;
  }
  bool operator==(const Recycler&) const { return true; }
  bool operator!=(const Recycler&) const { return false; }
};

// Unlike in a plain vector, numbers that are added without a value are not initialized.
template <class T>
using Recycled = std::vector<T, Recycler<T>>;

// With another allocator than the standard one, a vector would copy its numbers one by one.
struct Numbers : Recycled<double> {
  using std::vector<double, Recycler<double>>::vector;
  Numbers() = default;
  Numbers(const Numbers& other) : Numbers() { *this = other; }
  Numbers(Numbers&&) = default;
  Numbers& operator=(Numbers&&) = default;
  Numbers& operator=(const Numbers& other) {
    reserve(other.capacity());
    resize(other.size());
    std::copy(other.begin(), other.end(), begin());
    return *this;
  }
};

}  // namespace dgorl
