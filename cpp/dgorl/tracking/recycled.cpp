#include "dgorl/tracking/recycled.hpp"

#include <algorithm>
#include <array>
#include <cstdint>

namespace dgorl {
namespace {

constexpr std::size_t kCacheLine = 64;
#ifdef __SANITIZE_ADDRESS__
constexpr std::size_t kSpareBytes = 0;  // A spare block would hide a use after its return.
#else
constexpr std::size_t kSpareBytes = 2u << 20;
#endif

// The aligned allocator of glibc cannot reuse a freed block for one of the same size, so its heap keeps
// growing. Blocks are therefore aligned here, and the address of the allocation precedes each.
void free_block(void* block) { operator delete(static_cast<void**>(block)[-1]); }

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
    while (count > 0) free_block(remove(count - 1));
  }
};

thread_local SpareBlocks spare_blocks;

}  // namespace

void* take_block(std::size_t bytes) {
  SpareBlocks& spare = spare_blocks;
  for (std::size_t k = spare.count; k-- > 0;)
    if (spare.blocks[k].second == bytes) return spare.remove(k);
  char* memory = static_cast<char*>(operator new(bytes + kCacheLine));
  void* block = memory + kCacheLine - reinterpret_cast<std::uintptr_t>(memory) % kCacheLine;
  static_cast<void**>(block)[-1] = memory;
  return block;
}

void return_block(void* block, std::size_t bytes) noexcept {
  SpareBlocks& spare = spare_blocks;
  spare.blocks[spare.count++] = {block, bytes};
  spare.bytes += bytes;
  while (spare.count == spare.blocks.size() || spare.bytes > kSpareBytes) free_block(spare.remove(0));
}

}  // namespace dgorl
