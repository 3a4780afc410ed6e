#include "import/redis_stream_commands.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

namespace coterie::cli {
namespace {

using RdbStream = redis::rdb::Stream;
using RdbStreamId = redis::rdb::StreamId;

constexpr std::size_t kTrimmedAtOnce = 500;

std::string StreamIdText(RdbStreamId id) { return fmt::format("{}-{}", id.ms, id.sequence); }

bool HasEntry(const RdbStream& stream, RdbStreamId id) {
  return std::ranges::binary_search(stream.entries, id, {}, &RdbStream::Entry::id);
}

/// The IDs that are pending, or remembered for a producer, although their entries were deleted or
/// trimmed.
std::set<RdbStreamId> ReferencedWithoutEntry(const RdbStream& stream) {
  std::set<RdbStreamId> ids;
  const auto add = [&](RdbStreamId id) {
    if (!HasEntry(stream, id)) ids.insert(id);
  };
  for (const RdbStream::Group& group : stream.groups) {
    for (const RdbStream::Pending& pending : group.released) add(pending.id);
    for (const RdbStream::Consumer& consumer : group.consumers) {
      for (const RdbStream::Pending& pending : consumer.pending) add(pending.id);
    }
  }
  for (const auto& producer : stream.idempotence.producers) {
    for (const auto& [name, id] : producer.added) add(id);
  }
  return ids;
}

void EmitProducers(const std::string& key, const RdbStream::Idempotence& idempotence,
                   const EmitCommand& emit) {
  const RdbStream::Idempotence::Summary defaults;
  const auto& summary = idempotence.summary;
  if (summary.seconds != defaults.seconds || summary.size != defaults.size) {
    emit({"XCFGSET", key, "IDMP-DURATION", std::to_string(summary.seconds), "IDMP-MAXSIZE",
          std::to_string(summary.size)});
  }
  for (const auto& producer : idempotence.producers) {
    for (const auto& [name, id] : producer.added) {
      emit({"XIDMPRECORD", key, producer.name, name, StreamIdText(id)});
    }
  }
}

void EmitGroup(const std::string& key, const RdbStream::Group& group, const EmitCommand& emit) {
  emit({"XGROUP", "CREATE", key, group.name, StreamIdText(group.last), "MKSTREAM"});
  for (const RdbStream::Pending& pending : group.released) {
    emit({"XNACK", key, group.name, "FAIL", "IDS", "1", StreamIdText(pending.id), "RETRYCOUNT",
          std::to_string(pending.deliveries), "FORCE"});
  }
  for (const RdbStream::Consumer& consumer : group.consumers) {
    emit({"XGROUP", "CREATECONSUMER", key, group.name, consumer.name});
    for (const RdbStream::Pending& pending : consumer.pending) {
      emit({"XCLAIM", key, group.name, consumer.name, "0", StreamIdText(pending.id), "TIME",
            std::to_string(pending.delivered_ms), "RETRYCOUNT", std::to_string(pending.deliveries),
            "FORCE", "JUSTID"});
    }
  }
}

}  // namespace

void EmitStreamCommands(const std::string& key, const RdbStream& stream, const EmitCommand& emit) {
  // XCLAIM needs an entry, so these get a placeholder until they are claimed.
  const std::set<RdbStreamId> placeholders = ReferencedWithoutEntry(stream);
  auto next = placeholders.begin();
  for (const RdbStream::Entry& entry : stream.entries) {
    for (; next != placeholders.end() && *next < entry.id; ++next) {
      emit({"XADD", key, StreamIdText(*next), "", ""});
    }
    const std::string id = StreamIdText(entry.id);
    std::vector<std::string_view> words = {"XADD", key, id};
    words.insert(words.end(), entry.words.begin(), entry.words.end());
    emit(words);
  }
  for (; next != placeholders.end(); ++next) emit({"XADD", key, StreamIdText(*next), "", ""});
  for (const RdbStream::Group& group : stream.groups) EmitGroup(key, group, emit);
  EmitProducers(key, stream.idempotence, emit);

  // Those in front are trimmed, because XDEL would raise the stream's max-deleted-entry-id.
  std::size_t in_front = 0;
  for (const RdbStreamId id : placeholders) {
    if (stream.entries.empty() || id < stream.entries.front().id) {
      ++in_front;
    } else {
      emit({"XDEL", key, StreamIdText(id)});
    }
  }
  while (in_front > 0) {
    in_front -= std::min(in_front, kTrimmedAtOnce);
    emit({"XTRIM", key, "MAXLEN", std::to_string(stream.entries.size() + in_front)});
  }
  emit({"XSETID", key, StreamIdText(stream.last), "ENTRIESADDED", std::to_string(stream.added),
        "MAXDELETEDID", StreamIdText(stream.deleted)});
  // Only now, because a group cannot have read more entries than were added.
  for (const RdbStream::Group& group : stream.groups) {
    emit({"XGROUP", "SETID", key, group.name, StreamIdText(group.last), "ENTRIESREAD",
          std::to_string(group.read)});
  }
}

}  // namespace coterie::cli
