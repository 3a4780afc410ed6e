#include "door/redis/session_commands.h"

#include <algorithm>
#include <utility>

#include "door/redis/door_state.h"
#include "keyspace/traits.h"
#include "model/redis/reply/text.h"
#include "node/kind/kv_keyspace.h"
#include "node/kind/site_copies.h"
#include "service/redis/shards/shard_routing.h"
#include "service/views/views.h"
#include "session/token.h"

namespace coterie::door::redis {
namespace {

using keyspace::Agreement;
using keyspace::ReadLevel;
using runtime::Task;

/// So long who shows a token waits until this node has what it names.
constexpr Duration kPatience = 2s;

Agreement AgreementOf(const Context& context) {
  return keyspace::TraitsOf(context.keyspace->promise).agreement;
}

std::string Encoded(const Context& context, const Error& error) {
  std::string out;
  Reply(out, context.protocol).Error(error);
  return out;
}

/// A revision, as etcd's answers have it, says the same of a log as a token; no token begins with a
/// digit.
std::optional<std::uint64_t> RevisionIn(std::string_view token) {
  const auto revision = ParseInteger(token);
  if (!revision || *revision < 1) return std::nullopt;
  return static_cast<std::uint64_t>(*revision);
}

/// On a view a token is of what that is made from, and answered once it is there: reads of the view
/// are of its newest state. Error ErrorCode::kNoView: it is none, or the token is its own.
Task<Status> AwaitOnView(DoorState* door, const placement::Keyspace* keyspace, std::string token,
                         node::KnownViews* known, Instant until) {
  node::ViewNeed need;
  if (const auto revision = RevisionIn(token)) {
    need.at = *revision;
  } else {
    COT_CO_ASSIGN(need.seen, session::ReadToken(token, door->options.cluster_id));
    for (const placement::Shard& shard : keyspace->shards) need.seen.erase(shard.id);
    if (need.seen.empty()) co_return Fail(ErrorCode::kNoView);
  }
  const node::ViewHost host{
      .world = &door->world, .directory = &door->directory, .feeds = nullptr, .events = nullptr};
  Status there =
      co_await node::AwaitView(host, keyspace->promise.name, std::move(need), until, known);
  co_return there;
}

}  // namespace

bool SessionCommands::IsOne(const Command& command, Words words) {
  return command.id == CommandId::kCoterie && (words.size() == 2 || words.size() == 3) &&
         IsWord(words[1], "token");
}

Task<std::string> SessionCommands::Run(Context context, OwnedWords words) {
  const bool merges = AgreementOf(context) == Agreement::kNone;
  if (merges && !context.session->read) {
    std::string out;
    Reply(out, context.protocol)
        .Error(
            "ERR a token of a leaderless keyspace is about what is read by COTERIE READ "
            "session: say that first");
    co_return out;
  }
  std::string reply;
  if (words.size() == 2) {
    reply = co_await Make(std::move(context));
  } else {
    reply = co_await Take(std::move(context), std::move(words[2]));
  }
  co_return reply;
}

void SessionCommands::SetLevel(const Context& context, const keyspace::ReadConsistency& read) {
  context.session->read = read;
  if (AgreementOf(context) == Agreement::kLog) NoteLog(context);
}

void SessionCommands::NoteLog(const Context& context) {
  node::ClientSession& session = *context.session;
  for (const ShardId shard : RoutesOf(*context.keyspace)) {
    const ShardId log = shard != ShardId() ? shard : context.keyspace->shards.front().id;
    if (session.unnoted.erase(log) > 0) {
      session.seen.erase(log);
      continue;
    }
    // This node's replica has shown it all that it has seen; without one, nobody has shown
    // anything.
    node::KvKeyspace* const here = door_.directory.Local(&node::Kind::kv, log);
    const std::int64_t revision = here != nullptr ? here->store().revision() : 1;
    session.seen[log].Join(session::AtRevision(static_cast<std::uint64_t>(revision)));
  }
}

Task<bool> SessionCommands::AskHowFar(const Context* context, std::string* error) {
  node::ClientSession asked;  // nothing is known of it: it is shown the newest, and told how far
  asked.read = {.level = ReadLevel::kSession};
  Context question = *context;
  question.command = &RowOf(CommandId::kType);
  question.transaction = nullptr;
  question.blocked = nullptr;
  question.session = &asked;
  question.protocol = 2;
  OwnedWords words = {"TYPE", ""};
  std::string reply = co_await door_.ordered.Run(std::move(question), std::move(words));
  if (reply.starts_with('-')) {
    *error = std::move(reply);
    co_return false;
  }
  const ShardId log = ShardIdOf(*context);
  context->session->seen[log] = asked.seen[log];
  context->session->unnoted.erase(log);
  co_return true;
}

session::Seen SessionCommands::SeenOfCells(const Context& context) const {
  session::Seen seen;
  for (const placement::Shard& shard : context.keyspace->shards) {
    if (door_.directory.Serves(*context.keyspace, shard)) {
      node::Cells* const cells = door_.directory.cells();
      node::SiteCopies* const copies = cells->site_copies();
      seen[shard.id] =
          copies != nullptr ? copies->Shown(shard.id) : cells->store().Applied(shard.id);
    } else if (const auto found = context.session->seen.find(shard.id);
               found != context.session->seen.end()) {
      seen.insert(*found);
    }
  }
  return seen;
}

Task<std::string> SessionCommands::Make(Context context) {
  session::Seen seen;
  if (AgreementOf(context) == Agreement::kNone) {
    seen = SeenOfCells(context);
  } else if (AgreementOf(context) == Agreement::kLog) {
    NoteLog(context);
    for (const ShardId shard : RoutesOf(*context.keyspace)) {
      context.shard = shard;
      const ShardId log = ShardIdOf(context);
      if (context.session->seen[log].empty()) {
        std::string error;
        const bool known = co_await AskHowFar(&context, &error);
        if (!known) co_return error;
      }
      seen[log] = context.session->seen[log];
    }
  }
  const auto token = session::ToToken(seen, door_.options.cluster_id);
  if (!token) co_return Encoded(context, token.error());
  std::string out;
  Reply(out, context.protocol).Bulk(*token);
  co_return out;
}

Task<std::string> SessionCommands::Take(Context context, std::string token) {
  session::Seen seen;
  const Instant until = std::min(context.deadline, door_.world.Now() + kPatience);
  if (keyspace::TraitsOf(context.keyspace->promise).model == keyspace::Model::kRanges) {
    const Status there = co_await AwaitOnView(&door_, context.keyspace, token, &views_, until);
    if (there || there.error().code != ErrorCode::kNoView) {
      std::string out;
      there ? Reply(out, context.protocol).Ok() : Reply(out, context.protocol).Error(there.error());
      co_return out;
    }
  }
  const auto revision = RevisionIn(token);
  if (revision && IsSharded(*context.keyspace)) {
    co_return Encoded(context, {ErrorCode::kInvalidArgument, Outcome::kNotApplied,
                                "Each shard has its own revisions; use a token."});
  }
  if (revision && AgreementOf(context) == Agreement::kLog) {
    seen[ShardIdOf(context)] = session::AtRevision(*revision);
  } else {
    auto read = session::ReadToken(token, door_.options.cluster_id);
    if (!read) co_return Encoded(context, read.error());
    seen = std::move(*read);
  }
  const bool of_others =
      !seen.empty() &&
      std::ranges::none_of(context.keyspace->shards, [&](auto& s) { return seen.contains(s.id); });
  if (of_others) {
    co_return Encoded(context, {ErrorCode::kInvalidArgument, Outcome::kNotApplied,
                                "The token is of another keyspace."});
  }
  const bool merges = AgreementOf(context) == Agreement::kNone;
  for (const placement::Shard& shard : context.keyspace->shards) {
    const auto named = seen.find(shard.id);
    if (named == seen.end()) continue;
    context.session->seen[shard.id].Join(named->second);
    if (!merges || !door_.directory.Serves(*context.keyspace, shard)) continue;
    // From then on this node's replica has it for good: nobody needs to look again.
    const bool here = co_await door_.options.router->AwaitSeen(shard.id, named->second, until);
    if (!here) {
      co_return Encoded(context, {ErrorCode::kBehindSession, Outcome::kNotApplied,
                                  "This node has not got it yet."});
    }
  }
  std::string out;
  Reply(out, context.protocol).Ok();
  co_return out;
}

}  // namespace coterie::door::redis
