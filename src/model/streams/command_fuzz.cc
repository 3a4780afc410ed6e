// Any bytes as a command of a shard's log, and as rows of a backup.
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "base/testing/fuzzer.h"
#include "model/streams/command.h"
#include "model/streams/contents.h"
#include "model/streams/import.h"

COT_FUZZER(model_streams_commands_fuzz)(const std::uint8_t* data, std::size_t size) {
  using namespace coterie::streams;
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  (void)ReadAppend(bytes);
  const auto import = ReadImport(bytes);
  std::string_view rows = import ? import->rows : bytes;
  while (NextRow(rows)) {
  }
  return 0;
}
