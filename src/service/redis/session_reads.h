#pragma once

#include <cstdint>

#include "node/route/client_session.h"
#include "node/route/log_reads.h"
#include "service/redis/raft.h"
#include "service/redis/shards/shard_routing.h"

namespace coterie::redis {

/// Reads of one client on a log, where it has said what they ask for.
class SessionReads {
 public:
  explicit SessionReads(const Context& context) {
    if (context.session == nullptr || !context.session->read) return;
    session_ = context.session;
    log_ = ShardIdOf(context);
    const auto seen = session_->seen.find(log_);
    const bool known = seen != session_->seen.end() && !session_->unnoted.contains(log_);
    need_ = {*session_->read, known ? session::RevisionOf(seen->second) : 0};
  }
  SessionReads(const SessionReads&) = delete;

  /// Whether the client has a read level. Otherwise its reads are linearizable.
  bool has_level() const { return session_ != nullptr; }
  const node::LogNeed& need() const { return need_; }
  /// Records the revision of a read that has no job.
  void Show(kv::Revision revision) {
    if (session_ != nullptr) shown_ = static_cast<std::uint64_t>(revision);
  }
  /// Before it is read.
  void Ask(ordered::Job& job) {
    if (session_ == nullptr) return;
    job.need = need_;
    job.shown = &shown_;
  }
  /// When they are answered. Where they waited for what it had seen, and it was shown less all the
  /// same, that went with a primary.
  void Note() {
    if (shown_ == 0) return;
    const keyspace::ReadLevel level = need_.read.level;
    const bool waited =
        level != keyspace::ReadLevel::kBounded && level != keyspace::ReadLevel::kEventual;
    if (waited) {
      session_->seen[log_] = session::AtRevision(shown_);
      session_->unnoted.erase(log_);
    } else {
      session_->seen[log_].Join(session::AtRevision(shown_));
    }
  }

 private:
  node::ClientSession* session_ = nullptr;
  ShardId log_;
  node::LogNeed need_;
  std::uint64_t shown_ = 0;
};

}  // namespace coterie::redis
