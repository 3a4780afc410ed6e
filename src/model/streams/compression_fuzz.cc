// Any bytes as compressed records: what comes out keeps to its bound, or they are refused; and
// whatever is compressed here comes back as it was.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/assert.h"
#include "base/testing/fuzzer.h"
#include "model/streams/batch.h"
#include "model/streams/compression.h"
#include "model/streams/records.h"

COT_FUZZER(model_streams_compression_fuzz)(const std::uint8_t* data, std::size_t size) {
  using namespace coterie::streams;
  constexpr int kCodecs = 4;
  constexpr std::size_t kBytesMax = 1u << 20;
  static const std::string like = MakeBatch(std::vector<NewRecord>{{.value = "v"}});
  if (size == 0) return 0;
  const int codec = 1 + *data % kCodecs;
  const std::string_view bytes(reinterpret_cast<const char*>(data) + 1, size - 1);
  const std::string sent = WithRecords(like, bytes, 1, codec);
  const auto opened = Decompressed(sent, kBytesMax);
  COT_ASSERT(!opened || opened->size() <= kBytesMax + kBatchHeadBytes);
  const std::string plain = WithRecords(like, bytes, 1, 0);
  const auto again = Decompressed(CompressedAs(sent, plain), size);
  COT_ASSERT(again && *again == plain);
  return 0;
}
