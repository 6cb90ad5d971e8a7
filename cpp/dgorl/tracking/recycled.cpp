#include "dgorl/tracking/recycled.hpp"

#include <algorithm>
#include <array>

namespace dgorl {
namespace {

constexpr std::align_val_t kCacheLine{64};
#ifdef __SANITIZE_ADDRESS__
constexpr std::size_t kSpareBytes = 0;  // A spare block would hide a use after its return.
#else
constexpr std::size_t kSpareBytes = 2u << 20;
#endif

// The spare blocks of one thread, oldest first.
struct SpareBlocks {
  std::array<std::pair<void*, std::size_t>, 96> blocks;
  std::size_t count = 0, bytes = 0;

  void* remove(std::size_t k) {
    const auto [block, size] = blocks[k];
    std::copy(blocks.begin() + k + 1, blocks.begin() + count--, blocks.begin() + k);
    bytes -= size;
    return block;
  }
  ~SpareBlocks() {
    while (count > 0) operator delete(remove(count - 1), kCacheLine);
  }
};

thread_local SpareBlocks spare_blocks;

}  // namespace

void* take_block(std::size_t bytes) {
  SpareBlocks& spare = spare_blocks;
  for (std::size_t k = spare.count; k-- > 0;)
    if (spare.blocks[k].second == bytes) return spare.remove(k);
  return operator new(bytes, kCacheLine);
}

void return_block(void* block, std::size_t bytes) noexcept {
  SpareBlocks& spare = spare_blocks;
  spare.blocks[spare.count++] = {block, bytes};
  spare.bytes += bytes;
  while (spare.count == spare.blocks.size() || spare.bytes > kSpareBytes)
    operator delete(spare.remove(0), kCacheLine);
}

}  // namespace dgorl
