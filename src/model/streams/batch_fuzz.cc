// Any bytes are a batch, or are refused; what is taken can be read to its end.
#include <cstddef>
#include <cstdint>
#include <string>

#include "base/assert.h"
#include "base/coding.h"
#include "base/testing/fuzzer.h"
#include "model/streams/batch.h"
#include "model/streams/records.h"

COT_FUZZER(model_streams_fuzz)(const std::uint8_t* data, std::size_t size) {
  using namespace coterie::streams;
  std::string bytes(reinterpret_cast<const char*>(data), size);
  (void)CheckBatch(bytes);
  const auto head = ReadHead(bytes);
  if (!head) return 0;
  bytes.resize(head->bytes);
  StampBatch(bytes, 1);  // with the right sum it gets further
  const auto checked = CheckBatch(bytes);
  if (!checked || checked->compressed()) return 0;
  RecordReader records(bytes);
  std::int32_t seen = 0;
  while (const auto record = records.Next()) {
    (void)HeadersOf(*record);
    ++seen;
  }
  COT_ASSERT(seen == checked->records && records.whole());
  return 0;
}
