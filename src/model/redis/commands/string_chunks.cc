// Strings that are stored in chunks. A command reads and writes only the chunks that it needs.
#include <algorithm>
#include <bit>
#include <utility>

#include "base/knob.h"
#include "model/redis/commands/cache_state.h"
#include "model/redis/commands/mutants.h"
#include "model/redis/commands/objects.h"

namespace coterie::redis::ordered {
namespace {

// A key record states its chunk size, so replicas need not agree on these. A dense HyperLogLog
// fits in its key record.
constexpr Knob kInlineStringBytesMax{"redis.inline_string", std::size_t{16} << 10, 8};
constexpr Knob kStringChunkBytes{"redis.string_chunk", std::size_t{8} << 10, 512};

std::uint8_t StringChunkShift() {
  return static_cast<std::uint8_t>(std::bit_width(kStringChunkBytes.value()) - 1);
}

Error StringTooLarge() {
  return {ErrorCode::kTooLarge, Outcome::kNotApplied,
          "a string may have " + std::to_string(kLongStringBytesMax) + " bytes"};
}

/// Requires: the bytes lie within the string.
std::string ReadChunks(KvTransaction& kv, const View::Object& object, std::size_t offset,
                       std::size_t size) {
  if (size == 0) return {};
  const std::size_t first = offset >> object.chunk_shift;
  const std::size_t last = (offset + size - 1) >> object.chunk_shift;
  std::string out;
  const auto append = [&](std::size_t index, std::string_view chunk) {
    const std::size_t begin = index << object.chunk_shift;
    if (begin > offset) out.resize(begin - offset);
    chunk.remove_prefix(std::min(chunk.size(), begin < offset ? offset - begin : 0));
    out += chunk.substr(0, size - out.size());
  };
  if (last - first < 2) {
    for (std::size_t index = first; index <= last; ++index) {
      const auto found = kv.Peek(ChunkRecord(object.identity, index));
      if (found) append(index, found->value);
    }
  } else {
    const auto chunks =
        kv.Scan({ChunkRecord(object.identity, first), ChunkRecord(object.identity, last + 1)}, 0);
    std::size_t stored = 0;
    for (const auto& chunk : chunks) stored += chunk.value.size();
    kv.Charge(size - std::min(size, stored));  // the zeros of absent chunks
    out.reserve(size);
    for (const auto& chunk : chunks) {
      kv.Tick();
      const std::size_t index = DecodePosition(ElementOf(object.identity, chunk.record));
      if (index >= first && index <= last) append(index, chunk.value);
    }
  }
  out.resize(size);
  return out;
}

/// No chunk has bytes beyond the string's length, so those behind it need not be read.
void WriteChunks(KvTransaction& kv, View::Object& object, StringPatch patch) {
  const std::size_t chunk_bytes = std::size_t{1} << object.chunk_shift;
  const std::size_t stored_chunks = object.chunks();
  object.chunked_bytes = std::max(object.chunked_bytes, patch.offset + patch.bytes.size());
  while (!patch.bytes.empty()) {
    const std::size_t index = patch.offset / chunk_bytes;
    const std::size_t at = patch.offset % chunk_bytes;
    const std::string_view part = patch.bytes.substr(0, chunk_bytes - at);
    const std::string record = ChunkRecord(object.identity, index);
    std::string chunk;
    if (index < stored_chunks && part.size() < chunk_bytes) {
      if (const auto found = kv.Peek(record)) chunk = found->value;
    }
    chunk.resize(std::max(chunk.size(), at + part.size()));
    chunk.replace(at, part.size(), part);
    index < stored_chunks ? kv.Put(record, std::move(chunk)) : kv.PutNew(record, std::move(chunk));
    patch = {.offset = patch.offset + part.size(), .bytes = patch.bytes.substr(part.size())};
  }
}

}  // namespace

std::optional<std::string_view> Objects::StringOf(std::string_view key) {
  const Object& object = Find(key);
  if (object.type != ObjectType::kString) return std::nullopt;
  if (!object.chunked()) return object.inline_value;
  auto found = whole_strings_.find(key);
  if (found == whole_strings_.end()) {
    found = whole_strings_.emplace(key, ReadChunks(kv_, object, 0, object.length())).first;
  }
  return found->second;
}

std::string Objects::PartOf(std::string_view key, std::size_t offset, std::size_t size) {
  const Object& object = Find(key);
  if (!object.chunked()) return View::PartOf(key, offset, size);
  offset = std::min(offset, object.length());
  return ReadChunks(kv_, object, offset, std::min(size, object.length() - offset));
}

void Objects::ForgetString(std::string_view key) {
  const auto found = whole_strings_.find(key);
  if (found != whole_strings_.end()) whole_strings_.erase(found);
}

void Objects::MoveToChunks(std::string_view key, Object& object) {
  const std::string value = std::exchange(object.inline_value, {});
  object.identity = NewIdentity(key);
  object.unstored = true;
  object.packing = Packing::kNone;
  object.chunk_shift = StringChunkShift();
  WriteChunks(kv_, object, {.offset = 0, .bytes = value});
}

void Objects::ChunkIfLong(std::string_view key, Object& object) {
  if (object.inline_value.size() > kInlineStringBytesMax.value()) MoveToChunks(key, object);
}

// A short string that replaces one, or nothing, needs no Object: its only copy is the new record.
void Objects::SetString(std::string_view key, std::string_view value,
                        std::optional<std::uint64_t> expires_at_ms) {
  const bool observed = events() != 0 || (cache() != nullptr && cache()->counts_only_changes());
  if (observed || !IsPlainKey(key) || value.size() > kInlineStringBytesMax.value() ||
      Past(expires_at_ms.value_or(0)) || !layout().complete || objects_.contains(key)) {
    return View::SetString(key, value, expires_at_ms);
  }
  const auto found = kv_.Get(key);
  const auto old = found ? DecodeKeyRecord(found->value) : KeyRecord();
  if (!old || !old->identity.empty() || Past(old->expires_at_ms)) {
    return View::SetString(key, value, expires_at_ms);
  }
  const KeyRecord now{.expires_at_ms = expires_at_ms.value_or(old->expires_at_ms), .body = value};
  IndexDeadline(key, *old, now);
  kv_.Put(key, EncodeKeyRecord(now));
  if (!unlisted_string_) unlisted_string_ = Object{.type = ObjectType::kString};
}

void Objects::PutStringRecord(std::string_view key, Object& object, std::string value,
                              std::uint64_t expires_at_ms) {
  if (value.size() > kLongStringBytesMax) return Refuse(StringTooLarge());
  // A value of a similar length overwrites the chunks, which leaves no garbage.
  const bool overwrites = value.size() > kInlineStringBytesMax.value() &&
                          object.chunk_shift == StringChunkShift() &&
                          object.length() <= 2 * value.size();
  if (!overwrites) {
    DropIdentity(object);
    object = {ObjectType::kString, std::move(value), 0, expires_at_ms};
    ChunkIfLong(key, object);
    return WriteKeyRecord(key, object);
  }
  const std::size_t old_chunks = object.chunks();
  const std::size_t chunk_bytes = std::size_t{1} << object.chunk_shift;
  object.chunked_bytes = value.size();
  object.expires_at_ms = expires_at_ms;
  for (std::size_t i = 0; i < object.chunks(); ++i) {
    kv_.Put(ChunkRecord(object.identity, i), value.substr(i * chunk_bytes, chunk_bytes));
  }
  for (std::size_t i = object.chunks(); i < old_chunks; ++i) {
    if (!COT_ORDERED_MUTANT(kKeepOldChunks)) kv_.Erase(ChunkRecord(object.identity, i));
  }
  WriteKeyRecord(key, object);
}

// Chunks that stay as they are are not written again.
void Objects::PutSharedChunks(std::string_view key, Object& object, std::string_view value,
                              std::uint64_t expires_at_ms) {
  if (value.size() > kLongStringBytesMax) return Refuse(StringTooLarge());
  constexpr std::size_t kChunkBytes = std::size_t{1} << kSharedChunkShift;
  const std::string before = object.chunked() ? ReadChunks(kv_, object, 0, object.length()) : "";
  object = {.type = ObjectType::kString,
            .expires_at_ms = expires_at_ms,
            .identity = Identity::OfName(key),
            .chunk_shift = kSharedChunkShift,
            .chunked_bytes = value.size()};
  const auto chunk_of = [](std::string_view bytes, std::size_t at) {
    return bytes.substr(std::min(at, bytes.size()), std::size_t{kChunkBytes});
  };
  for (std::size_t at = 0; at < std::max(value.size(), before.size()); at += kChunkBytes) {
    const std::string_view chunk = chunk_of(value, at);
    if (chunk == chunk_of(before, at)) continue;
    const std::string record = ChunkRecord(object.identity, at / kChunkBytes);
    chunk.empty() ? kv_.Erase(record) : kv_.Put(record, std::string(chunk));
  }
  WriteHeader(key, object);
  WriteExpiry(key, object);
}

void Objects::Patch(std::string_view key, std::span<const StringPatch> patches) {
  Object& object = FindMutable(key);
  std::size_t length = object.length();
  for (const StringPatch& patch : patches) {
    length = std::max(length, patch.offset + patch.bytes.size());
  }
  const bool shared = !HasKeyRecord(key);
  if (!object.chunked() && (shared || length <= kInlineStringBytesMax.value())) {
    return View::Patch(key, patches);
  }
  if (length > kLongStringBytesMax) return Refuse(StringTooLarge());
  Touch(key, object);
  ForgetString(key);
  object.type = ObjectType::kString;
  if (!object.chunked()) MoveToChunks(key, object);
  for (const StringPatch& patch : patches) {
    if (shared && patch.offset > object.length()) {  // version 10 needs every chunk
      const std::string zeros(patch.offset - object.length(), '\0');
      WriteChunks(kv_, object, {.offset = object.length(), .bytes = zeros});
    }
    WriteChunks(kv_, object, patch);
  }
  WriteHeader(key, object);
}

}  // namespace coterie::redis::ordered
