#include "model/redis/commands/element_records.h"

#include <utility>

#include "model/redis/commands/mutants.h"
#include "model/redis/commands/pack_chunks.h"

namespace coterie::redis::ordered {
namespace {

constexpr std::size_t kElementChunkBytes = std::size_t{256} << 10;

}  // namespace

std::optional<std::string_view> ElementRecords::Stored(std::string_view name) const {
  if (!object_.packed()) {
    const auto found = kv_.Peek(ElementRecord(owner(), name));
    return found ? std::optional(found->value) : std::nullopt;
  }
  // A command may look up a million names, and must come to its budget.
  AddPackWork();
  kv_.Charge(name.size());
  return object_.packing == Packing::kInline ? FindPacked(object_.pack, name) : chunks().Find(name);
}

std::string ElementRecords::ValueChunksOf(std::string_view name) const {
  return ValueChunksPrefix(owner(), ElementOf(owner(), ElementRecord(owner(), name)));
}

bool ElementRecords::Contains(std::string_view name) const { return Stored(name).has_value(); }

// The record of a long value is empty, and a value that really is empty has no chunks.
std::optional<std::string> ElementRecords::Get(std::string_view name) const {
  const auto found = Stored(name);
  if (!found) return std::nullopt;
  std::string value(*found);
  if (object_.long_values && value.empty()) AppendChunks(ValueChunksOf(name), value);
  return value;
}

std::optional<std::size_t> ElementRecords::Length(std::string_view name) const {
  const auto found = Stored(name);
  if (!found) return std::nullopt;
  if (!object_.long_values || !found->empty()) return found->size();
  const KeyRange chunks = WithPrefix(ValueChunksOf(name));
  const auto last = kv_.Scan(chunks, 1, KvTransaction::From::kLast);
  if (last.empty()) return 0;
  const std::string_view number = std::string_view(last[0].record).substr(chunks.begin.size());
  return (DecodePosition(number) * kElementChunkBytes) + last[0].value.size();
}

std::vector<KvTransaction::Entry> ElementRecords::Scan(const KeyRange& range, std::size_t max,
                                                       KvTransaction::From from) const {
  auto entries = ScanShort(range, max, from);
  LoadValues(entries);
  return entries;
}

std::vector<KvTransaction::Entry> ElementRecords::ScanShort(const KeyRange& range, std::size_t max,
                                                            KvTransaction::From from) const {
  return object_.packed() ? ScanPacked(range, max, from) : kv_.Scan(range, max, from);
}

void ElementRecords::LoadValues(std::vector<KvTransaction::Entry>& entries) const {
  if (!object_.long_values) return;
  for (KvTransaction::Entry& entry : entries) {
    if (!entry.value.empty()) continue;
    AppendChunks(ValueChunksPrefix(owner(), ElementOf(owner(), entry.record)), entry.value);
  }
}

std::string ElementRecords::FullName(std::string stored) const {
  if (!IsLongName(owner(), stored)) return stored;
  std::string prefix = NameChunksPrefix(owner(), stored);
  stored.resize(kLongNameBytes);
  AppendChunks(std::move(prefix), stored);
  return stored;
}

void ElementRecords::Insert(std::string_view name, std::string_view value) {
  if (PutPacked(name, value, /*last=*/false)) return;
  const std::string record = ElementRecord(owner(), name);
  const std::string_view stored = ElementOf(owner(), record);
  if (IsLongName(owner(), name)) {
    object_.long_names = true;
    PutChunks(NameChunksPrefix(owner(), stored), name.substr(kLongNameBytes));
  }
  kv_.PutNew(record, std::string(ChunkIfLong(stored, value)));
}

void ElementRecords::Append(std::string_view name, std::string_view value) {
  if (!PutPacked(name, value, /*last=*/true)) Insert(name, value);
}

void ElementRecords::Replace(std::string_view name, std::string_view value) {
  if (!COT_ORDERED_MUTANT(kKeepOldChunks)) EraseValueChunks(name);
  if (PutPacked(name, value, /*last=*/false)) return;
  const std::string record = ElementRecord(owner(), name);
  kv_.Put(record, std::string(ChunkIfLong(ElementOf(owner(), record), value)));
}

void ElementRecords::Erase(std::string_view name) {
  EraseValueChunks(name);
  if (object_.packed()) return ErasePacked(name, name);
  const std::string record = ElementRecord(owner(), name);
  const std::string_view stored = ElementOf(owner(), record);
  if (IsLongName(owner(), name)) kv_.Erase(WithPrefix(NameChunksPrefix(owner(), stored)));
  kv_.Erase(record);
}

void ElementRecords::EraseBetween(std::string_view first, std::string_view last) {
  if (object_.packed()) {
    ErasePacked(first, last);
  } else {
    kv_.Erase(KeyRange{ElementRecord(owner(), first), ElementRecord(owner(), last) + '\0'});
  }
  if (!object_.long_values) return;
  kv_.Erase(KeyRange{ValueChunksPrefix(owner(), first),
                     WithPrefix(ValueChunksPrefix(owner(), last)).end});
}

std::string_view ElementRecords::ChunkIfLong(std::string_view name, std::string_view value) {
  const bool is_long =
      value.size() > kElementChunkBytes && name.size() + value.size() > kLongElementBytes;
  if (!is_long || !may_chunk_) return value;
  object_.long_values = true;
  PutChunks(ValueChunksPrefix(owner(), name), value);
  return {};
}

void ElementRecords::PutChunks(const std::string& prefix, std::string_view bytes) {
  if (bytes.size() > kElementBytesMax) {
    kv_.Refuse({ErrorCode::kTooLarge, Outcome::kNotApplied,
                "an element may have " + std::to_string(kElementBytesMax) + " bytes"});
    return;
  }
  for (std::size_t at = 0; at < bytes.size(); at += kElementChunkBytes) {
    kv_.Put(prefix + EncodePosition(at / kElementChunkBytes),
            std::string(bytes.substr(at, kElementChunkBytes)));
  }
}

void ElementRecords::AppendChunks(std::string prefix, std::string& out) const {
  for (const KvTransaction::Entry& chunk : kv_.Scan(WithPrefix(std::move(prefix)), 0)) {
    kv_.Tick();
    out += chunk.value;
  }
}

void ElementRecords::EraseValueChunks(std::string_view name) {
  if (!object_.long_values) return;
  std::string prefix = ValueChunksOf(name);
  if (kv_.Peek(prefix + EncodePosition(0))) kv_.Erase(WithPrefix(std::move(prefix)));
}

}  // namespace coterie::redis::ordered
