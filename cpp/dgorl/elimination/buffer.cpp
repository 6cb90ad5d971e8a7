#include "dgorl/elimination/buffer.hpp"

#include <new>
#include <utility>
#include <vector>

#include "dgorl/elimination/dense.hpp"

namespace dgorl {
namespace {

constexpr std::size_t kPoolSize = 4;        // A solve uses three buffers.
constexpr std::size_t kLargest = 1u << 20;  // Buffers with more doubles than this (8 MB) are freed.

std::vector<Buffer::Memory>& pool() {
  static thread_local std::vector<Buffer::Memory> buffers;
  return buffers;
}

}  // namespace

Buffer::Buffer(std::size_t size) : size_(size) {
  size += kPadding;
  if (!pool().empty()) {
    memory_ = std::move(pool().back());
    pool().pop_back();
  }
  if (memory_.capacity >= size) return;
  // calloc makes the padding hold valid numbers, and for a large array it only touches the pages that are
  // used.
  memory_.values.reset(static_cast<double*>(std::calloc(size, sizeof(double))));
  if (!memory_.values) throw std::bad_alloc();
  memory_.capacity = size;
}

Buffer::~Buffer() {
  if (memory_.values && memory_.capacity <= kLargest && pool().size() < kPoolSize)
    pool().push_back(std::move(memory_));
}

}  // namespace dgorl
