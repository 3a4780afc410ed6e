// A large KvTransaction may use more packs than fit in its memory. It holds the recent ones, reads
// the others again, and keeps its changes of them as patches.
#include <algorithm>
#include <utility>

#include "base/knob.h"
#include "model/redis/commands/kv.h"
#include "model/redis/commands/pack_splices.h"

namespace coterie::redis::ordered {
namespace {

constexpr Knob kHeldPackBytesMax{"redis.held_pack_bytes", 1U << 20, 64};
/// Until it has written this much, a transaction may still commit with one log entry.
constexpr Knob kUnpatchedBytesMax{"redis.unpatched_bytes", kTransactionBytesMax, 16};
/// A patch would not be much smaller.
constexpr Knob kHeldRecordBytesMin{"redis.held_record_bytes", 64, 2};

}  // namespace

void KvTransaction::HoldPack(std::string_view record) {
  const auto found = large() ? buffer_.find(record) : buffer_.end();
  if (found == buffer_.end()) return;
  Buffered& buffered = found->second;
  if (!buffered.pack) {
    if (!buffered.value || buffered.value->size() < kHeldRecordBytesMin.value()) return;
    buffered.pack = true;
    if (!buffered.written) {
      const std::size_t loaded = kRecordOverheadBytes + buffered.value->size();
      std::size_t& charged = loaded <= kSmallChargeBytesMax ? small_charged_bytes_ : charged_bytes_;
      charged -= std::min(loaded, charged);
      small_charged_bytes_ += kRecordOverheadBytes;
    }
    AddHeld(*found);
  }
  while (held_bytes_ > kHeldPackBytesMax.value() && held_.size() > 1) {
    const auto [oldest, bytes] = held_.front();
    held_.pop_front();
    held_bytes_ -= bytes;
    oldest->second.held = false;
    oldest == &*found ? AddHeld(*oldest) : Unload(oldest->first, oldest->second);
  }
}

void KvTransaction::HoldMovedPack(std::string_view from, std::string_view to) {
  if (!large()) return;
  Charge(kRecordOverheadBytes + from.size() + to.size());
  moved_from_.insert_or_assign(std::string(to), std::string(BaseOf(from)));
  HoldPack(to);
}

void KvTransaction::AddHeld(Buffer::value_type& entry) {
  Buffered& buffered = entry.second;
  if (!buffered.value || std::exchange(buffered.held, true)) return;
  held_bytes_ += held_.emplace_back(&entry, buffered.value->size()).second;
}

std::string_view KvTransaction::BaseOf(std::string_view record) const {
  const auto moved = moved_from_.find(record);
  return moved == moved_from_.end() ? record : std::string_view(moved->second);
}

void KvTransaction::Unload(std::string_view record, Buffered& buffered) {
  if (!buffered.pack || !buffered.value || buffered.patched_bytes != 0) return;
  if (!buffered.written) {
    buffered.value.reset();
    buffered.known = false;
    return;
  }
  if (!may_patch || clears_ || bytes_ <= kUnpatchedBytesMax.value()) return;
  const std::string_view base = BaseOf(record);
  std::string& value = *buffered.value;
  Note(records_.VisitRange(base, "", 1, [&](auto, std::string_view stored, std::int64_t revision) {
    std::string patch = kv::EncodePatch({.base = base == record ? std::string_view() : base,
                                         .splices = SplicesBetweenPacked(record, stored, value)});
    if (patch.size() >= value.size()) return false;
    Guard(buffer_[std::string(base)], revision);
    has_patches_ = true;
    bytes_ -= value.size() - patch.size();
    buffered.patched_bytes = static_cast<std::uint32_t>(value.size());
    value.swap(patch);  // assigning a short string would keep the pack's memory
    return false;
  }));
}

std::string KvTransaction::Patched(std::string_view record, std::string_view encoded) {
  const kv::Patch patch = kv::DecodePatch(encoded).value_or(kv::Patch());
  std::string value;
  const auto apply = [&](auto, std::string_view stored, auto) {
    if (kv::SplicesFit(patch.splices, stored.size()))
      kv::ApplySplices(patch.splices, value.assign(stored));
    return false;
  };
  Note(records_.VisitRange(patch.base.empty() ? record : patch.base, "", 1, apply));
  if (value.empty()) Note(Fail(ErrorCode::kCorruptState, "a packed record cannot be read again"));
  return value;
}

KvTransaction::Buffered& KvTransaction::LoadWhole(std::string_view record) {
  Buffered& buffered = Load(record);
  if (buffered.patched_bytes != 0 && buffered.value) {
    std::string value = Patched(record, *buffered.value);
    bytes_ = bytes_ + value.size() - buffered.value->size();
    buffered.value = std::move(value);
    buffered.patched_bytes = 0;
  }
  if (buffered.pack && !buffered.held) AddHeld(*buffer_.find(record));
  return buffered;
}

void KvTransaction::ApplyPatches(std::vector<Entry>& entries) {
  for (Entry& entry : entries) {
    const auto found = buffer_.find(entry.record);
    if (found == buffer_.end() || found->second.patched_bytes == 0) continue;
    entry.value = Patched(entry.record, entry.value);
    Charge(entry.value.size());
  }
}

}  // namespace coterie::redis::ordered
