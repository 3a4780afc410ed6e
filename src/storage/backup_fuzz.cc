#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/assert.h"
#include "base/coding.h"
#include "base/testing/fuzzer.h"
#include "storage/backup_block.h"

// Any bytes as the file of a backup: each block is taken whole or refused, and the search behind a
// damaged one ends. The first byte says whether the blocks' own checksums count.

namespace coterie::storage {
namespace {

void ReadFile(std::string_view input) {
  if (input.empty()) return;
  const bool mend = (input.front() & 1) != 0;
  std::string bytes(input.substr(1));
  std::string_view in = bytes;
  BackupDigest digest;
  while (!in.empty()) {
    const auto length = BackupBlockLength(in);
    if (mend && length && *length <= in.size()) {
      char* const head = bytes.data() + (in.data() - bytes.data());
      StoreFixed32(head + 8, Crc32c(in.substr(kBackupHeadBytes, *length - kBackupHeadBytes)));
    }
    const auto block = ReadBackupBlock(in);
    if (!block) {
      const std::size_t next = FindBackupBlock(in);
      if (next == std::string_view::npos) return;
      COT_ASSERT(next > 0);
      in.remove_prefix(next);
      continue;
    }
    COT_ASSERT(block->bytes > 0 && block->bytes <= in.size());
    std::string_view records = block->records;
    while (const auto record = NextRecord(records)) digest.Add(*record);
    COT_ASSERT(records.empty());
    in.remove_prefix(block->bytes);
  }
  COT_ASSERT(!digest.ToText().empty());
}

}  // namespace
}  // namespace coterie::storage

COT_FUZZER(storage_backup_fuzz)(const std::uint8_t* data, std::size_t size) {
  coterie::storage::ReadFile({reinterpret_cast<const char*>(data), size});
  return 0;
}
