#include "import/redis_follow.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "import/redis_changes.h"
#include "import/redis_target.h"
#include "resilience/backoff.h"
#include "runtime/disk.h"

namespace coterie::cli {
namespace {

using runtime::Task;

constexpr std::size_t kTogetherBytes = 256u << 10;  // of one transaction
constexpr std::size_t kTogetherMax = 1000;
constexpr Duration kNextChangeTimeout = 500ms;
constexpr int kTriesMax = 120;
constexpr std::size_t kRecopiedMax = 1000;  // keys in one transaction at the server
constexpr Duration kForgetEvery = 60s;
constexpr std::uint64_t kNodeSkewMs = 1000;       // between the clocks of the target's nodes
constexpr std::uint64_t kServerSkewMs = 600'000;  // between theirs and the Redis server's

/// Makes changes at the target once each. A transaction also writes its own number, and happens
/// only if nobody has written that meanwhile: so after a failure it is known whether it did.
class Writer {
 public:
  Writer(runtime::World* world, RedisTarget* target)
      : world_(world),
        target_(target),
        marker_(fmt::format("coterie-import:{:016x}", world->random().Next())) {}

  /// Notes in each change the error that the target answered it with.
  Task<Status> Make(std::span<RedisChange> changes) {
    std::string refused;
    COT_CO_TRY(co_await MakeTogether(changes, &refused));
    for (std::size_t i = 0; i < changes.size() && !refused.empty(); ++i) {
      std::string why = refused;
      // Refused together, most of them may be taken one by one.
      if (changes.size() > 1) COT_CO_TRY(co_await MakeTogether(changes.subspan(i, 1), &why));
      if (!why.empty()) changes[i].error = std::move(why);
    }
    co_return Ok();
  }
  /// Leaves nothing of its own behind.
  Task<Status> End() {
    std::string command;
    AppendRespCommand(command, {"DEL", marker_});
    COT_CO_TRY(co_await target_->AskForGood(std::move(command), 1));
    co_return Ok();
  }

 private:
  /// `refused`: why none of it will ever happen; "": it has.
  Task<Status> MakeTogether(std::span<RedisChange> changes, std::string* refused) {
    refused->clear();
    const std::string number = std::to_string(++number_);
    std::string look, make;
    AppendRespCommand(look, {"WATCH", marker_});
    AppendRespCommand(look, {"GET", marker_});
    AppendRespCommand(make, {"MULTI"});
    for (const RedisChange& change : changes) {
      AppendRespCommand(make, {change.words.begin(), change.words.end()});
    }
    AppendRespCommand(make, {"SET", marker_, number, "EX", "86400"});
    AppendRespCommand(make, {"EXEC"});
    resilience::Backoff backoff(resilience::kPeerRetry);
    for (int tries = 1; tries <= kTriesMax; ++tries) {
      if (tries > 1) co_await runtime::Sleep(world_->executor(), backoff.Next());
      const auto seen = co_await target_->Ask(look, 2);
      if (!seen || seen->front() != "+OK\r\n") continue;
      if (seen->back() == fmt::format("${}\r\n{}\r\n", number.size(), number)) co_return Ok();
      const auto made = co_await target_->AskOnward(make, changes.size() + 3);
      if (!made || MayPass(made->back()) || made->back() == "*-1\r\n") continue;
      const std::string& answer = made->back();
      if (answer.starts_with('*')) {
        NoteEach(answer, changes);
        co_return Ok();
      }
      if (answer.find("(outcome unknown)") != answer.npos) continue;
      // EXECABORT: one of them was not even taken, and says why.
      const auto why =
          std::ranges::find_if(*made, [](const auto& one) { return one.starts_with('-'); });
      *refused = *why;
      co_return Ok();
    }
    co_return Fail(ErrorCode::kTimedOut, "The target node does not accept writes.");
  }

  static void NoteEach(std::string_view answer, std::span<RedisChange> changes) {
    std::size_t at = answer.find('\n') + 1;
    for (RedisChange& change : changes) {
      const std::size_t end = ReplyEnd(answer, at);
      if (end == answer.npos) return;
      if (answer[at] == '-') change.error = answer.substr(at, end - at);
      at = end;
    }
  }

  runtime::World* const world_;
  RedisTarget* const target_;
  const std::string marker_;
  std::uint64_t number_ = 0;
};

/// Errors: kUnimplemented.
Task<Status> NeedTransactions(RedisTarget* target, std::string keyspace) {
  std::string commands;
  AppendRespCommand(commands, {"MULTI"});
  // The slots of these keys are in different shards, if there are several.
  AppendRespCommand(commands, {"EXISTS", "a", "b"});
  AppendRespCommand(commands, {"EXEC"});
  COT_CO_ASSIGN(const std::vector<std::string> replies,
                co_await target->AskForGood(std::move(commands), 3));
  const bool sharded = std::ranges::any_of(
      replies, [](const std::string& reply) { return reply.contains("-CROSSSLOT"); });
  if (!replies.front().starts_with('-') && !sharded) co_return Ok();
  co_return Fail(
      ErrorCode::kUnimplemented,
      fmt::format("--follow needs transactions over any keys, which keyspace {} does not support.",
                  keyspace));
}

/// Replays the server's stream, and copies the keys again that a replay cannot get right.
class Follower {
 public:
  Follower(runtime::World* world, RedisSource* source, RedisTarget* target, StaleKeys* stale,
           const ImportSpec* spec, ImportResult* result)
      : world_(world),
        source_(source),
        target_(target),
        stale_(stale),
        spec_(spec),
        result_(result),
        writer_(world, target),
        selection_(spec->database) {}

  Task<Status> Run(const FollowSpec* follow) {
    COT_CO_ASSIGN(const std::uint64_t end, co_await source_->ServerOffset());
    for (;;) {
      const bool stopped = spec_->stop != nullptr && *spec_->stop;
      const bool there = !follow->follow && source_->offset() >= end;
      if (selection_.empty() && !selection_.inside()) {
        if (stopped || there) break;
        COT_CO_TRY(co_await Recopy());
        co_await ForgetOldDeadlines();
      }
      const Duration timeout = selection_.empty() ? kNextChangeTimeout : Duration(0);
      COT_CO_ASSIGN(const RedisSource::Change words, co_await source_->Next(timeout));
      if (words) COT_CO_TRY(selection_.Add(*words));
      const bool full = selection_.bytes() >= kTogetherBytes || selection_.size() >= kTogetherMax;
      const bool now = !words || full || stopped || DumpIsDue();
      if (!selection_.empty() && !selection_.inside() && now) COT_CO_TRY(co_await Replay());
      if (follow->progress) follow->progress(result_->changes, source_->waiting());
    }
    // No change follows, so the remaining copies need not wait for their place in the stream.
    while (dump_ || stale_->any()) {
      if (!dump_) COT_CO_TRY(co_await TakeDump());
      COT_CO_TRY(co_await WriteDump());
    }
    COT_CO_TRY(co_await writer_.End());
    co_return Ok();
  }

 private:
  Task<Status> Replay() {
    std::vector<RedisChange> changes = selection_.Take();
    COT_CO_TRY(co_await writer_.Make(changes));
    std::string time;
    AppendRespCommand(time, {"TIME"});
    COT_CO_ASSIGN(const std::vector<std::string> now,
                  co_await target_->AskForGood(std::move(time), 1));
    target_ms_ = MillisecondsOfTime(now.front());
    if (target_ms_ == 0) co_return Fail(ErrorCode::kMalformed, "TIME: " + now.front());
    for (const RedisChange& change : changes) {
      const bool recopied = stale_->Observe(change, target_ms_, kNodeSkewMs);
      if (recopied || change.error.empty()) continue;
      NoteRefusal(*result_, change.words[change.words.size() > 1 ? 1 : 0], change.error);
    }
    result_->changes += changes.size();
    co_return Ok();
  }

  /// A dump is written exactly where it stands in the stream, so no change is applied to it twice.
  bool DumpIsDue() const { return dump_ && source_->offset() >= dump_->offset; }

  Task<Status> Recopy() {
    while (DumpIsDue() || (!dump_ && stale_->any())) {
      if (!dump_) COT_CO_TRY(co_await TakeDump());
      if (DumpIsDue()) COT_CO_TRY(co_await WriteDump());
    }
    co_return Ok();
  }

  Task<Status> TakeDump() {
    COT_CO_ASSIGN(dump_,
                  co_await source_->DumpKeys(spec_->database, stale_->BeginCopy(kRecopiedMax)));
    co_return Ok();
  }

  Task<Status> WriteDump() {
    COT_CO_TRY(co_await ReplaceKeys(target_, &dump_->records, &dump_->missing, result_));
    stale_->EndCopy(dump_->records);
    dump_.reset();
    co_return Ok();
  }

  /// Once the stream has passed an offset, keys that had expired when the server was there are gone
  /// on both sides.
  Task<void> ForgetOldDeadlines() {
    if (source_->offset() < horizon_offset_ || world_->Now() < next_forgetting_) co_return;
    if (horizon_ms_ > kServerSkewMs) stale_->ForgetBefore(horizon_ms_ - kServerSkewMs);
    next_forgetting_ = world_->Now() + kForgetEvery;
    const Result<std::uint64_t> offset = co_await source_->ServerOffset();
    if (!offset) co_return;
    horizon_offset_ = *offset;
    horizon_ms_ = target_ms_;
  }

  runtime::World* const world_;
  RedisSource* const source_;
  RedisTarget* const target_;
  StaleKeys* const stale_;
  const ImportSpec* const spec_;
  ImportResult* const result_;
  Writer writer_;
  ChangeSelection selection_;
  std::optional<RedisSource::Dump> dump_;  // read, and not written yet
  std::uint64_t target_ms_ = 0;            // the target's clock after the last replay
  std::uint64_t horizon_offset_ = 0;
  std::uint64_t horizon_ms_ = 0;
  Instant next_forgetting_;
};

}  // namespace

Task<Result<ImportResult>> ImportRedisServer(runtime::World* world, ImportSpec spec,
                                             FollowSpec follow) {
  RedisTarget target(world, spec.to, spec.certs, spec.keyspace);
  COT_CO_TRY(co_await NeedTransactions(&target, spec.keyspace));
  RedisSource source(world, follow.from);
  spec.file =
      fmt::format("{}/coterie-import-{:016x}.rdb", follow.directory, world->random().Next());
  StaleKeys stale;
  spec.on_key = [&stale](const RdbRecord& record) { stale.Track(record); };
  const Status received = co_await source.Snapshot(spec.file);
  Result<ImportResult> result = ImportResult();
  if (received) result = co_await ImportRedisFile(world, spec);
  static_cast<void>(co_await world->disk().Remove(spec.file));
  COT_CO_TRY(received);
  if (!result) co_return result;
  Follower follower(world, &source, &target, &stale, &spec, &*result);
  COT_CO_TRY(co_await follower.Run(&follow));
  co_return result;
}

}  // namespace coterie::cli
