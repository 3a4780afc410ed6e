#include "model/redis/commands/access_table.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <utility>

#include "base/coding.h"

namespace coterie::redis::ordered {
namespace {

constexpr std::uint64_t kTicksPerSecond = 100;
constexpr Duration kAccessTick = Duration(1s) / kTicksPerSecond;
constexpr std::uint64_t kTicksPerMinute = 60 * kTicksPerSecond;
/// Whole minutes, and more than any idle time, so that no time of an access is negative.
constexpr std::uint64_t kFirstTick = kTicksPerMinute << 20U;
constexpr std::uint8_t kFrequencyMax = 255;
constexpr std::size_t kBucketsMin = 16;

}  // namespace

std::optional<std::size_t> AccessTable::Bucket::Find(Hash hash) const {
  for (std::size_t slot = 0; slot < kWays; ++slot) {
    if (hashes[slot] == hash) return slot;
  }
  return std::nullopt;
}

void AccessTable::Bucket::SetExpires(std::size_t slot, bool value) {
  expires = static_cast<std::uint8_t>((expires & ~(1U << slot)) | ((value ? 1U : 0U) << slot));
}

AccessTable::AccessTable(Instant now)
    : origin_(now), buckets_(kBucketsMin), now_(kFirstTick), complete_since_(kFirstTick) {}

// A CRC is linear, so similar keys would crowd into some buckets without the multiplication.
AccessTable::Hash AccessTable::HashOf(std::string_view key) {
  constexpr std::uint32_t kGoldenRatio = 0x9e3779b1;
  const std::uint32_t mixed = Crc32c(key) * kGoldenRatio;
  return std::max(mixed ^ (mixed >> 15U), 1U);
}

void AccessTable::Advance(Instant now) {
  now_ = kFirstTick + static_cast<std::uint64_t>((now - origin_) / kAccessTick);
}

void AccessTable::Configure(const CacheSettings& settings, std::size_t bytes_max) {
  settings_ = settings;
  bytes_max_ = bytes_max;
  if (buckets_.size() > kBucketsMin && bytes() > bytes_max) Clear();
}

std::uint32_t AccessTable::IdleTicks(const Bucket& bucket, std::size_t slot) const {
  return static_cast<std::uint32_t>(now_) - bucket.used_at[slot];
}

// It counts the changes of the minute, so a key that is used every few seconds decays too.
std::uint8_t AccessTable::Decayed(const Bucket& bucket, std::size_t slot) const {
  const std::uint8_t frequency = bucket.frequencies[slot];
  const std::uint64_t used_at = now_ - IdleTicks(bucket, slot);
  const std::uint64_t minutes = (now_ / kTicksPerMinute) - (used_at / kTicksPerMinute);
  if (minutes == 0 || settings_.decay_minutes == 0) return frequency;
  const std::uint64_t periods = minutes / static_cast<std::uint64_t>(settings_.decay_minutes);
  return static_cast<std::uint8_t>(frequency - std::min<std::uint64_t>(frequency, periods));
}

AccessTable::Coldness AccessTable::ColdnessAt(const Bucket& bucket, std::size_t slot) const {
  const Coldness idle = IdleTicks(bucket, slot);
  if (settings_.policy.order != EvictionOrder::kLeastFrequentlyUsed) return idle;
  return (static_cast<Coldness>(kFrequencyMax - Decayed(bucket, slot)) << 32U) | idle;
}

void AccessTable::Touch(Hash hash, bool expires) {
  Bucket& bucket = buckets_[IndexOf(hash)];
  const auto slot = bucket.Find(hash);
  if (!slot) return Insert(hash, expires);
  if (settings_.policy.order == EvictionOrder::kLeastFrequentlyUsed) {
    std::uint8_t frequency = Decayed(bucket, *slot);
    const std::int64_t above = std::max(frequency - kInitialFrequency, 0);
    const auto odds = static_cast<std::uint64_t>((above * settings_.log_factor) + 1);
    if (frequency < kFrequencyMax && random_.Below(odds) == 0) ++frequency;
    bucket.frequencies[*slot] = frequency;
  }
  bucket.used_at[*slot] = static_cast<std::uint32_t>(now_);
  bucket.SetExpires(*slot, expires);
}

void AccessTable::Insert(Hash hash, bool expires) {
  const bool crowded = 4 * size_ > kWays * buckets_.size();
  if (crowded && 2 * bytes() <= bytes_max_ && !buckets_[IndexOf(hash)].Find(0)) Grow();
  Bucket& bucket = buckets_[IndexOf(hash)];
  std::size_t slot = 0;
  if (const auto unused = bucket.Find(0)) {
    slot = *unused;
    ++size_;
  } else {
    for (std::size_t other = 1; other < kWays; ++other) {
      if (ColdnessAt(bucket, other) > ColdnessAt(bucket, slot)) slot = other;
    }
    replaced_ = std::max(replaced_, now_ - IdleTicks(bucket, slot));
  }
  bucket.hashes[slot] = hash;
  bucket.used_at[slot] = static_cast<std::uint32_t>(now_);
  bucket.frequencies[slot] = kInitialFrequency;
  bucket.SetExpires(slot, expires);
}

// Each bucket splits into two, and its entries keep their slots.
void AccessTable::Grow() {
  const std::vector<Bucket> old = std::exchange(buckets_, std::vector<Bucket>(2 * buckets_.size()));
  for (const Bucket& from : old) {
    for (std::size_t slot = 0; slot < kWays; ++slot) {
      if (from.hashes[slot] == 0) continue;
      Bucket& to = buckets_[IndexOf(from.hashes[slot])];
      to.hashes[slot] = from.hashes[slot];
      to.used_at[slot] = from.used_at[slot];
      to.frequencies[slot] = from.frequencies[slot];
      to.SetExpires(slot, from.Expires(slot));
    }
  }
}

void AccessTable::SetIdleTime(Hash hash, std::uint64_t seconds) {
  constexpr std::uint64_t kSecondsMax = 365ULL * 24 * 3600;
  Bucket& bucket = buckets_[IndexOf(hash)];
  if (const auto slot = bucket.Find(hash)) {
    const std::uint64_t ticks = std::min(seconds, kSecondsMax) * kTicksPerSecond;
    bucket.used_at[*slot] = static_cast<std::uint32_t>(now_ - ticks);
  }
}

void AccessTable::SetFrequency(Hash hash, std::uint8_t frequency) {
  Bucket& bucket = buckets_[IndexOf(hash)];
  if (const auto slot = bucket.Find(hash)) bucket.frequencies[*slot] = frequency;
}

void AccessTable::Forget(Hash hash) {
  Bucket& bucket = buckets_[IndexOf(hash)];
  if (const auto slot = bucket.Find(hash)) {
    bucket.hashes[*slot] = 0;
    --size_;
  }
}

void AccessTable::Clear() {
  buckets_ = std::vector<Bucket>(kBucketsMin);
  size_ = 0;
  NoteGap();
}

void AccessTable::NoteGap() { complete_since_ = now_; }

Duration AccessTable::IdleTime(Hash hash) const {
  const Bucket& bucket = buckets_[IndexOf(hash)];
  const auto slot = bucket.Find(hash);
  const std::uint64_t used_at = slot ? now_ - IdleTicks(bucket, *slot) : replaced_;
  // Only SetIdleTime gives an entry a time before the table was created.
  const bool restored = slot && used_at < kFirstTick;
  const std::uint64_t ticks = now_ - (restored ? used_at : std::max(used_at, complete_since_));
  return kAccessTick * static_cast<std::int64_t>(ticks);
}

std::uint8_t AccessTable::Frequency(Hash hash) const {
  const Bucket& bucket = buckets_[IndexOf(hash)];
  const auto slot = bucket.Find(hash);
  return slot ? Decayed(bucket, *slot) : 0;
}

AccessTable::Coldness AccessTable::ColdnessOf(Hash hash) const {
  const Bucket& bucket = buckets_[IndexOf(hash)];
  const auto slot = bucket.Find(hash);
  return slot ? ColdnessAt(bucket, *slot) : kUnknown;
}

AccessTable::Coldness AccessTable::Threshold(double fraction, std::uint64_t keys) {
  constexpr std::size_t kSampleSize = 256;
  constexpr std::size_t kBucketsReadMax = 1024;
  const double known = keys <= size_ ? 1 : static_cast<double>(size_) / static_cast<double>(keys);
  const double of_known = fraction - (1 - known);  // the unknown keys come first
  if (size_ == 0 || of_known <= 0) return kUnknown;
  std::vector<Coldness> sample;
  const std::size_t first = random_.Below(buckets_.size());
  const std::size_t count = std::min(buckets_.size(), kBucketsReadMax);
  for (std::size_t i = 0; i < count && sample.size() < kSampleSize; ++i) {
    const Bucket& bucket = buckets_[(first + i) & (buckets_.size() - 1)];
    for (std::size_t slot = 0; slot < kWays; ++slot) {
      const bool eligible = !settings_.policy.volatile_only || bucket.Expires(slot);
      if (bucket.hashes[slot] != 0 && eligible) sample.push_back(ColdnessAt(bucket, slot));
    }
  }
  if (sample.empty()) return kUnknown;
  const double rank = std::min(of_known / known, 1.0) * static_cast<double>(sample.size() - 1);
  const auto nth = sample.begin() + static_cast<std::ptrdiff_t>(rank);
  std::ranges::nth_element(sample, nth, std::greater());
  return *nth;
}

}  // namespace coterie::redis::ordered
