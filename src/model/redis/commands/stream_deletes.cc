// XDELEX and XACKDEL: deletions of entries that take consumer groups into account.
#include "model/redis/commands/stream_deletes.h"

#include <algorithm>
#include <utility>

#include "model/redis/commands/stream.h"
#include "model/redis/commands/stream_words.h"
#include "model/redis/reply/text.h"

namespace coterie::redis::ordered {

std::optional<DeletePolicy> DeletePolicyOf(std::string_view word) {
  if (IsWord(word, "keepref")) return DeletePolicy::kKeepReferences;
  if (IsWord(word, "delref")) return DeletePolicy::kDeleteReferences;
  if (IsWord(word, "acked")) return DeletePolicy::kAcknowledged;
  return std::nullopt;
}

GroupReferences::GroupReferences(Objects& objects, std::string_view key, DeletePolicy policy)
    : policy_(policy) {
  if (policy == DeletePolicy::kKeepReferences) return;
  names_ = StreamGroup::NamesOf(objects, key);
  for (const std::string& name : names_) {
    const StreamGroup& group = groups_.emplace_back(objects, key, name);
    if (policy != DeletePolicy::kAcknowledged) continue;
    last_deletable_ = std::min(last_deletable_, group.state().value_or(StreamGroup::State()).last);
  }
}

bool GroupReferences::Release(StreamId id) {
  if (policy_ == DeletePolicy::kAcknowledged) {
    const auto awaits = [id](const StreamGroup& group) { return group.Find(id).has_value(); };
    return id <= last_deletable_ && std::ranges::none_of(groups_, awaits);
  }
  for (StreamGroup& group : groups_) group.Release(id);
  return true;
}

namespace {

// What is answered for each ID.
constexpr std::int64_t kNoSuchId = -1, kIdDeleted = 1, kStillReferenced = 2;

struct DeleteRequest {
  std::optional<DeletePolicy> policy;
  Words ids;
};

/// "[KEEPREF|DELREF|ACKED] IDS n id..." in any order. Returns nullopt after writing an error.
std::optional<DeleteRequest> ParseDelete(const Call& call, std::size_t i) {
  const auto refuse = [&call](std::string_view why) { return call.reply.Error(why), std::nullopt; };
  DeleteRequest request;
  for (; i < call.size(); ++i) {
    if (!request.policy && DeletePolicyOf(call[i])) {
      request.policy = DeletePolicyOf(call[i]);
      continue;
    }
    if (!IsWord(call[i], "ids") || i + 1 == call.size()) return call.SyntaxError(), std::nullopt;
    const std::int64_t count = ParseInteger(call[++i]).value_or(0);
    if (count < 1) return refuse("ERR Number of IDs must be a positive integer");
    if (std::cmp_greater(count, call.size() - i - 1)) {
      return refuse("ERR The `numids` parameter must match the number of arguments");
    }
    request.ids = call.words.subspan(i + 1, static_cast<std::size_t>(count));
    i += request.ids.size();
  }
  if (request.ids.empty()) return call.SyntaxError(), std::nullopt;
  return request;
}

void XDelEx(const Call& call) {
  const bool acknowledges = call.command.id == CommandId::kXackdel;
  Objects& objects = call.objects();
  if (!IsStream(call, objects.Find(call[1]))) return;
  const auto request = ParseDelete(call, acknowledges ? 3 : 2);
  if (!request) return;
  std::optional<StreamGroup> group;
  const bool exists = objects.TypeOf(call[1]) == ObjectType::kStream;
  if (exists && acknowledges) group.emplace(objects, call[1], call[2]);
  if (!exists || (group && !group->state())) {
    call.reply.Array(request->ids.size());
    for (std::size_t i = 0; i < request->ids.size(); ++i) call.reply.Integer(kNoSuchId);
    return;
  }
  const auto ids = ParseIds(call, request->ids);
  if (!ids) return;
  Stream stream(objects, call[1]);
  GroupReferences references(objects, call[1],
                             request->policy.value_or(DeletePolicy::kKeepReferences));
  call.reply.Array(ids->size());
  for (const StreamId id : *ids) {
    if (group && !group->Release(id)) {
      call.reply.Integer(kNoSuchId);
    } else if (references.Release(id)) {
      call.reply.Integer(stream.Remove(id) || acknowledges ? kIdDeleted : kNoSuchId);
    } else {
      call.reply.Integer(kStillReferenced);
    }
  }
}

}  // namespace

Handler StreamDeleteHandler(CommandId id) {
  return id == CommandId::kXdelex || id == CommandId::kXackdel ? XDelEx : nullptr;
}

}  // namespace coterie::redis::ordered
