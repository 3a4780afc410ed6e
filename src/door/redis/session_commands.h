#pragma once

#include <string>

#include "door/redis/wire/namespace.h"
#include "keyspace/read_consistency.h"
#include "service/redis/executor.h"
#include "service/views/views.h"
#include "session/seen.h"

namespace coterie::door::redis {

struct DoorState;

/// COTERIE TOKEN: what a connection has seen, as text, and the same taken over by another one.
class SessionCommands final : public Executor {
 public:
  explicit SessionCommands(DoorState& door) : door_(door) {}

  static bool IsOne(const Command& command, Words words);
  Step Begin(const Context&, Words, std::string&, node::WriteTicket&) override {
    return Step::kSuspend;
  }
  /// Requires: the context's session.
  runtime::Task<std::string> Run(Context context, OwnedWords words) override;

  /// Reads of the connection ask for this from now on. What it was shown until now counts.
  void SetLevel(const Context& context, const keyspace::ReadConsistency& read);

 private:
  /// Notes how far the connection has seen a log at most; not known: the next read asks for the
  /// newest.
  void NoteLog(const Context& context);
  runtime::Task<std::string> Make(Context context);
  runtime::Task<std::string> Take(Context context, std::string token);
  /// Notes the newest of a log: it is at least what the connection has seen. False, and the error's
  /// reply in `error`, if nobody answers.
  runtime::Task<bool> AskHowFar(const Context* context, std::string* error);
  /// Of the keyspace's shards that merge.
  session::Seen SeenOfCells(const Context& context) const;

  DoorState& door_;
  node::KnownViews views_;
};

}  // namespace coterie::door::redis
