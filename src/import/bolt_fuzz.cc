// Whatever a file holds, reading it ends, within its bounds.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/coding.h"
#include "base/testing/fuzzer.h"
#include "door/etcd/bolt_format.h"
#include "import/bolt_reader.h"

namespace coterie::cli {
namespace {

/// No fuzzer guesses the first page, which has a checksum: behind a sound one, each part of `input`
/// begins a page.
std::string AsPages(std::string_view input) {
  constexpr std::size_t kPageBytes = 1024, kPartBytes = 96;
  std::string meta;
  for (const std::uint32_t word : {bolt::kMagic, bolt::kVersion, std::uint32_t{kPageBytes}, 0u}) {
    PutFixed32(meta, word);
  }
  // The root's page and sequence, the list of free pages, how many there are, the transaction.
  for (const std::uint64_t word : {1u, 0u, 0u, 64u, 1u}) PutFixed64(meta, word);
  PutFixed64(meta, bolt::Fnv1a(meta));
  std::string file = std::string(bolt::kHeadBytes, '\0') + meta;
  file.resize(kPageBytes);
  for (std::size_t at = 0; at < input.size(); at += kPartBytes) {
    file += input.substr(at, kPartBytes);
    file.resize(kPageBytes * (2 + at / kPartBytes));
  }
  return file;
}

void ReadAll(std::string_view file) {
  const auto reader = BoltReader::Open(
      [file](std::uint64_t offset, std::size_t wanted) -> Result<std::string> {
        return std::string(offset < file.size() ? file.substr(offset, wanted) : "");
      },
      file.size());
  if (!reader) return;
  std::size_t bytes = 0;
  const auto visit = [&bytes](std::string_view key, std::string_view value) {
    bytes += key.size() + value.size();
    return Ok();
  };
  for (const char* bucket : {"key", "lease", "meta", "authUsers"}) {
    (void)reader->ForEach(bucket, visit);
  }
}

}  // namespace
}  // namespace coterie::cli

COT_FUZZER(import_bolt_fuzz)(const std::uint8_t* data, std::size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  coterie::cli::ReadAll(input);
  coterie::cli::ReadAll(coterie::cli::AsPages(input));
  return 0;
}
