#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <optional>
#include <string_view>
#include <vector>

#include "base/random.h"
#include "base/time.h"
#include "model/redis/commands/cache_settings.h"

namespace coterie::redis::ordered {

/// When and how often keys were used, in bounded memory. It is a set-associative table of key
/// hashes that doubles up to a limit; beyond that, a new key replaces the coldest of its bucket. So
/// a key that the table does not know is colder than those that it knows. Pure.
class AccessTable {
 public:
  /// Of a key. All nodes compute the same, and send it to each other.
  using Hash = std::uint32_t;
  /// Greater for a key that the policy evicts sooner.
  using Coldness = std::uint64_t;
  static constexpr Coldness kUnknown = std::numeric_limits<Coldness>::max();
  /// As in Redis, a new key starts above zero so that it is not evicted at once.
  static constexpr std::uint8_t kInitialFrequency = 5;

  explicit AccessTable(Instant now);
  static Hash HashOf(std::string_view key);

  void Advance(Instant now);
  /// A table that is larger than `bytes_max` is cleared.
  void Configure(const CacheSettings& settings, std::size_t bytes_max);

  /// `expires`: the key has a TTL.
  void Touch(Hash hash, bool expires);
  // Both ignore a key that the table does not know.
  void SetIdleTime(Hash hash, std::uint64_t seconds);
  void SetFrequency(Hash hash, std::uint8_t frequency);
  void Forget(Hash hash);
  void Clear();
  /// Some accesses up to now were not recorded.
  void NoteGap();

  /// Never more than the true idle time, unless SetIdleTime has said so.
  Duration IdleTime(Hash hash) const;
  /// Redis's logarithmic counter, after its decay.
  std::uint8_t Frequency(Hash hash) const;
  Coldness ColdnessOf(Hash hash) const;
  /// Estimates the coldness that the coldest `fraction` of `keys` keys reach. With a volatile
  /// policy, only keys with a TTL are sampled.
  Coldness Threshold(double fraction, std::uint64_t keys);

  std::size_t size() const { return size_; }
  std::size_t bytes() const { return buckets_.size() * sizeof(Bucket); }

 private:
  static constexpr std::size_t kWays = 7;
  struct alignas(64) Bucket {
    std::array<Hash, kWays> hashes{};  // 0: the slot is free
    std::array<std::uint32_t, kWays> used_at{};
    std::array<std::uint8_t, kWays> frequencies{};
    std::uint8_t expires = 0;  // a bit for each slot

    std::optional<std::size_t> Find(Hash hash) const;
    bool Expires(std::size_t slot) const { return ((expires >> slot) & 1U) != 0; }
    void SetExpires(std::size_t slot, bool value);
  };

  std::size_t IndexOf(Hash hash) const { return hash & (buckets_.size() - 1); }
  std::uint32_t IdleTicks(const Bucket& bucket, std::size_t slot) const;
  std::uint8_t Decayed(const Bucket& bucket, std::size_t slot) const;
  Coldness ColdnessAt(const Bucket& bucket, std::size_t slot) const;
  void Insert(Hash hash, bool expires);
  void Grow();

  const Instant origin_;
  CacheSettings settings_;
  std::size_t bytes_max_ = 0;
  std::vector<Bucket> buckets_;  // a power of two
  std::size_t size_ = 0;
  // Times are in ticks. A slot keeps their low 32 bits, which last for over a year.
  std::uint64_t now_;
  std::uint64_t complete_since_;  // every later access was recorded
  std::uint64_t replaced_ = 0;    // the latest access of any entry that was replaced
  Random random_{1};
};

}  // namespace coterie::redis::ordered
