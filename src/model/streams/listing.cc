// Groups and streams, page by page.
#include <algorithm>
#include <vector>

#include "base/knob.h"
#include "model/streams/layout.h"
#include "model/streams/store.h"

namespace coterie::streams {

namespace {
constexpr Knob kGroupsInPage("groups_in_page", 500);
constexpr Knob kStreamsInPage("streams_in_page", 1000);
}  // namespace

Result<Reply> Store::ReadPositionsOf(const std::string& group) const {
  Reply reply;
  const std::string prefix = layout::GroupKey(layout::kPositions, group);
  const auto at = engine_->Iterate(prefix, layout::AfterGroup(prefix));
  for (at->SeekToFirst(); at->Valid(); at->Next()) {
    Position& position = *reply.add_positions();
    if (!position.ParseFromArray(at->value().data(), static_cast<int>(at->value().size()))) {
      return Fail(ErrorCode::kCorruptState, "streams: position");
    }
    *position.mutable_partition() = layout::ParsePartitionName(at->key().substr(prefix.size()));
  }
  COT_TRY(at->status());
  return reply;
}

// A group may have a row, positions, or both.
Result<Reply> Store::PageOfGroups(const std::string& after) const {
  Reply reply;
  const auto spaces = {layout::kGroups, layout::kPositions};
  std::vector<std::unique_ptr<storage::Iterator>> found;
  for (const char space : spaces) {
    found.push_back(
        engine_->Iterate(std::string(1, space), std::string(1, static_cast<char>(space + 1))));
    found.back()->Seek(after.empty() ? std::string(1, space)
                                     : layout::AfterGroup(layout::GroupKey(space, after)));
  }
  while (reply.groups_size() < static_cast<int>(kGroupsInPage.value())) {
    std::string next;  // without its space
    for (const auto& at : found) {
      COT_TRY(at->status());
      if (!at->Valid()) continue;
      std::string key = layout::GroupKey(layout::kGroups, layout::GroupOf(at->key())).substr(1);
      if (next.empty() || key < next) next = std::move(key);
    }
    if (next.empty()) return reply;
    reply.add_groups(std::string(layout::GroupOf(layout::Key(layout::kGroups, next))));
    for (const auto& at : found) {
      if (!at->Valid() || !at->key().substr(1).starts_with(next)) continue;
      at->Seek(layout::AfterGroup(layout::Key(at->key()[0], next)));
    }
  }
  reply.set_more(true);
  return reply;
}

Reply Store::PageOfStreams(const ListStreams& list) const {
  const std::uint64_t after = list.after();
  Reply reply;
  reply.set_newest(state_.shard.streams());
  // Whoever gathers all has heard of every removal before the first page, however old this one is.
  const std::uint64_t heard = std::max(after, list.since());
  if (heard != 0 && heard < state_.removals_from) {
    reply.set_anew(true);
    return reply;
  }
  std::uint64_t upto = state_.shard.streams();
  for (auto at = state_.changes.upper_bound(after); at != state_.changes.end(); ++at) {
    if (reply.streams_size() == static_cast<int>(kStreamsInPage.value())) {
      upto = reply.streams(reply.streams_size() - 1).version();
      reply.set_more(true);
      break;
    }
    *reply.add_streams() = state_.streams.at(at->second);
  }
  const auto removed = std::ranges::upper_bound(state_.removals, after, {},
                                                &std::pair<std::uint64_t, std::string>::first);
  for (auto at = removed; at != state_.removals.end() && at->first <= upto; ++at)
    reply.add_removed(at->second);
  reply.set_version(upto);
  return reply;
}

}  // namespace coterie::streams
