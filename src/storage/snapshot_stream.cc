#include "storage/snapshot_stream.h"

#include <utility>

#include "base/assert.h"
#include "base/coding.h"
#include "storage/nonblocking_read.h"

namespace coterie::storage {

namespace {
// A chunk: format u8, flags u8 (1: last), the key it follows, then (key, value) until the end, all
// length-prefixed, then CRC32C of all before.
constexpr char kFormat = 1;
constexpr char kLast = 1;

std::unexpected<Error> Malformed(std::string_view what) {
  return Fail(ErrorCode::kMalformed, "snapshot chunk: " + std::string(what));
}
}  // namespace

SnapshotReader::SnapshotReader(const Engine& engine, std::string lower, std::string upper,
                               std::size_t chunk_bytes)
    : engine_(engine),
      lower_(std::move(lower)),
      upper_(std::move(upper)),
      chunk_bytes_(chunk_bytes),
      view_(engine.View()) {
  Seek({});
}

void SnapshotReader::Seek(std::string_view cursor) {
  if (it_ == nullptr || !it_->status()) it_ = engine_.IterateHeads(lower_, upper_, view_.get());
  cursor_ = cursor;
  if (cursor_.empty()) return it_->SeekToFirst();
  it_->Seek(cursor_);
  if (it_->Valid() && it_->key() == cursor_) it_->Next();
}

Result<SnapshotChunk> SnapshotReader::NextChunk() {
  SnapshotChunk chunk;
  chunk.bytes.push_back(kFormat);
  chunk.bytes.push_back(0);
  PutLengthPrefixed(chunk.bytes, cursor_);
  std::size_t missed = 0;  // bytes; all values of the chunk are fetched together
  for (bool first = true; it_->Valid() && (first || chunk.bytes.size() + missed < chunk_bytes_);
       first = false) {
    PutLengthPrefixed(chunk.bytes, it_->key());
    PutVarint(chunk.bytes, it_->value().size() + it_->rest_size());
    chunk.bytes += it_->value();
    if (const Result<Buffer> rest = it_->ReadRest()) {
      chunk.bytes += rest->view();
    } else if (CacheMissed()) {
      missed += it_->rest_size();
    } else {
      return std::unexpected(rest.error());
    }
    cursor_ = it_->key();
    it_->Next();
  }
  if (missed > 0) return CacheMiss();
  COT_TRY(it_->status());
  chunk.last = !it_->Valid();
  if (chunk.last) chunk.bytes[1] = kLast;
  PutFixed32(chunk.bytes, Crc32c(chunk.bytes));
  chunk.cursor = cursor_;
  return chunk;
}

Status SnapshotWriter::Apply(std::string_view chunk) {
  if (chunk.size() < 2 + 4) return Malformed("too short");
  const std::uint32_t crc = LoadFixed32(chunk.data() + chunk.size() - 4);
  chunk.remove_suffix(4);
  if (Crc32c(chunk) != crc) return Malformed("checksum mismatch");
  if (chunk[0] != kFormat) return Malformed("unknown format");
  const bool last = chunk[1] == kLast;
  chunk.remove_prefix(2);
  const auto after = GetLengthPrefixed(chunk);
  if (!after) return Malformed("cut off");
  if (*after != cursor_ || complete_)
    return Malformed("it does not go on where the last one ended");
  Batch batch;
  std::string cursor = cursor_;
  while (!chunk.empty()) {
    const auto key = GetLengthPrefixed(chunk);
    if (!key) return Malformed("cut off in a key");
    const auto value = GetLengthPrefixed(chunk);
    if (!value) return Malformed("cut off in a value");
    const bool ordered = cursor.empty() ? true : *key > std::string_view(cursor);
    if (!ordered) return Malformed("keys out of order");
    batch.Put(std::string(*key), std::string(*value));
    cursor = *key;
  }
  COT_TRY(engine_.Write(std::move(batch)));
  cursor_ = std::move(cursor);
  complete_ = last;
  return Ok();
}

}  // namespace coterie::storage
