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

/// The IDs that are pending although their entries were deleted or trimmed.
std::set<RdbStreamId> PendingWithoutEntry(const RdbStream& stream) {
  std::set<RdbStreamId> ids;
  for (const RdbStream::Group& group : stream.groups) {
    for (const RdbStream::Consumer& consumer : group.consumers) {
      for (const RdbStream::Pending& pending : consumer.pending) {
        if (!std::ranges::binary_search(stream.entries, pending.id, {}, &RdbStream::Entry::id)) {
          ids.insert(pending.id);
        }
      }
    }
  }
  return ids;
}

void EmitGroup(const std::string& key, const RdbStream::Group& group, const EmitCommand& emit) {
  emit({"XGROUP", "CREATE", key, group.name, StreamIdText(group.last), "MKSTREAM", "ENTRIESREAD",
        std::to_string(group.read)});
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
  const std::set<RdbStreamId> placeholders = PendingWithoutEntry(stream);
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
}

}  // namespace coterie::cli
