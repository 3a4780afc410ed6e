// Every setting of a stream: Kafka's topic settings, and those of queues.
#include <algorithm>
#include <array>

#include "model/streams/settings.h"

namespace coterie::streams {

namespace {

constexpr std::string_view kLongMax = "9223372036854775807";
constexpr std::string_view kNoEffect = "Accepted for compatibility with Kafka; it has no effect";

constexpr SettingInfo Long(std::string_view name, std::string_view value, std::int64_t min,
                           std::string_view help, std::int64_t max = INT64_MAX) {
  return {name, value, help, SettingType::kLong, min, max};
}
constexpr SettingInfo Int(std::string_view name, std::string_view value, std::int64_t min,
                          std::string_view help, std::int64_t max = INT32_MAX) {
  return {name, value, help, SettingType::kInt, min, max};
}
constexpr SettingInfo Text(std::string_view name, std::string_view value, std::string_view choices,
                           std::string_view help, SettingType type = SettingType::kString) {
  return {.name = name, .value = value, .help = help, .type = type, .choices = choices};
}
constexpr SettingInfo Flag(std::string_view name, std::string_view value) {
  return Text(name, value, "true,false", kNoEffect, SettingType::kBoolean);
}
/// For a setting that Kafka has removed, or never had.
constexpr SettingInfo Unlisted(SettingInfo setting) {
  setting.unlisted = true;
  return setting;
}

constexpr std::array kSettingTable = {
    Text("cleanup.policy", "delete", "compact,delete",
         "delete drops old records; compact keeps the newest of each key", SettingType::kList),
    Int("compression.gzip.level", "-1", -1, "Level for compression.type=gzip", 9),
    Int("compression.lz4.level", "9", 1, "Level for compression.type=lz4", 17),
    Text("compression.type", "producer", "producer,uncompressed,gzip,snappy,lz4,zstd",
         "The codec in which batches from Kafka producers are stored"),
    Int("compression.zstd.level", "3", -131072, "Level for compression.type=zstd", 22),
    Unlisted(Text("confine.to", "", "", "The only data centers that store the stream's records",
                  SettingType::kList)),
    Long("delete.retention.ms", "86400000", -1, "How long a compacted stream keeps a tombstone"),
    Flag("errors.deadletterqueue.group.enable", "false"),
    Long("file.delete.delay.ms", "60000", 0, kNoEffect),
    Long("flush.messages", kLongMax, 1, kNoEffect),
    Long("flush.ms", kLongMax, 0, kNoEffect),
    Text("follower.replication.throttled.replicas", "", "", kNoEffect, SettingType::kList),
    Int("index.interval.bytes", "4096", 0, kNoEffect),
    Text("leader.replication.throttled.replicas", "", "", kNoEffect, SettingType::kList),
    Unlisted(Text("leaders.in", "", "", "The data center whose replicas lead the partitions")),
    Long("local.retention.bytes", "-2", -2, kNoEffect),
    Long("local.retention.ms", "-2", -2, kNoEffect),
    Long("max.compaction.lag.ms", kLongMax, 1,
         "Age at which a record is compacted, whatever the dirty ratio"),
    Int("max.decompressed.message.bytes", "2147483639", 1,
        "Largest record in a Kafka producer's compressed batch", INT32_MAX - 8),
    Int("max.message.bytes", "1048588", 0, "Size of a batch; values over 4000000 act as 4000000"),
    Unlisted(Flag("message.downconversion.enable", "true")),
    Unlisted(Text("message.format.version", "3.0-IV1", "", kNoEffect)),
    Long("message.timestamp.after.max.ms", kLongMax, 0,
         "How far a Kafka producer's timestamp may be in the future"),
    Long("message.timestamp.before.max.ms", kLongMax, 0,
         "How far a Kafka producer's timestamp may be in the past"),
    Unlisted(Long("message.timestamp.difference.max.ms", kLongMax, 0,
                  "The default of message.timestamp.before.max.ms and after.max.ms")),
    Text("message.timestamp.type", "CreateTime", "CreateTime,LogAppendTime",
         "Whether the producer or the cluster sets a record's timestamp"),
    SettingInfo{"min.cleanable.dirty.ratio", "0.5",
                "Share of uncompacted bytes that starts a compaction", SettingType::kDouble, 0, 1},
    Long("min.compaction.lag.ms", "0", 0, "Age below which a record is not compacted"),
    Int("min.insync.replicas", "1", 1,
        "In-sync replicas that acks=all needs; a majority is always needed"),
    Flag("preallocate", "false"),
    Text("queue.dead.letters", "", "",
         "The stream that gets dead letters; without one, the queue keeps them"),
    Text("queue.deduplication", "id", "id,content",
         "id stores a message with a deduplication ID once within five minutes; content also "
         "derives a missing ID from the body, in FIFO queues"),
    Long("queue.delay.ms", "0", 0, "Age at which a record is first delivered"),
    Long("queue.deliveries.max", "5", 0, "Deliveries before a record is a dead letter; 0: any"),
    Long("queue.lock.ms", "30000", 0, "How long a consumer holds a record", 12ll * 60 * 60 * 1000),
    Long("queue.message.bytes", "1048576", 0, "Size of a message sent to a queue"),
    Long("queue.priorities", "1", 1, "Priority levels, assigned to the partitions in turn", 10),
    Long("queue.wait.ms", "0", 0, "How long a receive waits for records"),
    Long("remote.copy.lag.bytes", "-1", -1, kNoEffect),
    Long("remote.copy.lag.ms", "0", -1, kNoEffect),
    Flag("remote.log.copy.disable", "false"),
    Flag("remote.log.delete.on.disable", "false"),
    Text("remote.storage.enable", "false", "false", "Tiered storage is not supported",
         SettingType::kBoolean),
    Long("retention.bytes", "-1", INT64_MIN, "Size of each partition; -1 is unlimited"),
    Long("retention.ms", "604800000", -1, "How long records are kept; -1 is forever"),
    Int("segment.bytes", "1073741824", 14, kNoEffect),
    Int("segment.index.bytes", "10485760", 4, kNoEffect),
    Long("segment.jitter.ms", "0", 0, kNoEffect),
    Long("segment.ms", "604800000", 1,
         "If under a minute, the age from which a record may be compacted"),
    Flag("unclean.leader.election.enable", "false"),
};
static_assert(std::ranges::is_sorted(kSettingTable, {}, &SettingInfo::name));

}  // namespace

std::span<const SettingInfo> AllSettings() { return kSettingTable; }

const SettingInfo* FindSetting(std::string_view name) {
  const auto* const found = std::ranges::lower_bound(kSettingTable, name, {}, &SettingInfo::name);
  return found == kSettingTable.end() || found->name != name ? nullptr : found;
}

}  // namespace coterie::streams
