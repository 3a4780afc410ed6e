#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>

#include "door/kafka/groups/consumers.h"
#include "model/streams/settings.h"
#include "node/kind/streams.h"
#include "runtime/world.h"

namespace coterie::door::kafka {

struct GroupSettingInfo {
  streams::SettingInfo info;
  std::uint64_t min = 0;
  std::uint64_t max = 0;           ///< 0: it is not a number
  std::string_view alternative{};  ///< a word that is supported besides the default
};
std::span<const GroupSettingInfo> AllGroupSettings();

/// The session timeout and heartbeat interval of a consumer group (KIP-848) or a share group.
Consumers::Timing TimingOf(const streams::Settings& group, bool shares);
/// Whether a share group skips the records from before its first fetch of a partition.
bool StartsAtLatest(const streams::Settings& group);
/// A topic's limits, with those that the share group overrides.
streams::QueueLimits WithGroupSettings(streams::QueueLimits limits, const streams::Settings& group);

/// The settings of groups, each in a row of its own. As in Kafka, they may be set before their
/// group exists. Each reactor has one of these.
class GroupSettings {
 public:
  /// Both outlive this.
  GroupSettings(runtime::World& world, node::Streams& streams) : world_(world), streams_(streams) {}

  /// Those that are set. Errors: kNoLeader, kTimedOut.
  runtime::Task<Result<streams::Settings>> Read(std::string group, Instant deadline);
  /// The same for each request of a member, a few seconds old at most. While the row cannot be
  /// read, these are the last known settings, or none.
  runtime::Task<streams::Settings> Cached(std::string group);
  /// As Cached, but it never guesses: a row that was not read before must be read by `deadline`.
  /// Errors: those of Read.
  runtime::Task<Result<streams::Settings>> CachedOrRead(std::string group, Instant deadline);
  /// A value of "" restores the default. Errors: kInvalidArgument, and those of Read.
  runtime::Task<Status> Change(std::string group, streams::Settings changes, bool validate_only,
                               Instant deadline);

 private:
  struct Stored {
    streams::Settings settings;
    std::uint64_t version = 0;
  };
  struct CacheEntry {
    streams::Settings settings;
    Instant expires;
    bool known = false;  ///< some read has succeeded
  };
  runtime::Task<Result<Stored>> Load(std::string group, Instant deadline);
  void Remember(const std::string& group, CacheEntry entry);

  runtime::World& world_;
  node::Streams& streams_;
  std::map<std::string, CacheEntry> cache_;
  std::size_t cache_bytes_ = 0;
};

}  // namespace coterie::door::kafka
