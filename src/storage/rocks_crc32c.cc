// Debian's RocksDB computes CRC32C without the processor's instruction, and checks every blob with
// it. The linker redirects those calls here (CMakeLists.txt). The checksums are the same.
#include <cstddef>
#include <cstdint>

#include "base/coding.h"

namespace coterie::storage {

std::uint32_t ExtendRocksCrc32c(std::uint32_t crc, const char* data,
                                std::size_t size) asm("__wrap__ZN7rocksdb6crc32c6ExtendEjPKcm");

std::uint32_t ExtendRocksCrc32c(std::uint32_t crc, const char* data, std::size_t size) {
  return Crc32c({data, size}, crc);
}

}  // namespace coterie::storage
