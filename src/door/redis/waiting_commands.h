#pragma once

#include <string>

#include "door/redis/wire/namespace.h"
#include "service/redis/executor.h"

namespace coterie::door::redis {

struct DoorState;

/// Commands of the connection that wait all the same: CONFIG where it concerns the settings of a
/// keyspace and not of a node, DEBUG SLEEP, WAIT where somebody leads who knows how far each copy
/// is, INFO while keys and memory are counted, SYNC, and commands that create a database.
class WaitingCommands final : public Executor {
 public:
  explicit WaitingCommands(DoorState& door) : door_(door) {}

  static bool IsOne(const Command& command, Words words);
  /// Whether it is WAIT or WAITAOF: to be run here only for a keyspace with a log.
  static bool CountsCopies(const Command& command);
  Step Begin(const Context&, Words, std::string&, node::WriteTicket&) override {
    return Step::kSuspend;
  }
  runtime::Task<std::string> Run(Context context, OwnedWords words) override;

 private:
  runtime::Task<std::string> Sleep(std::string seconds);
  runtime::Task<std::string> GetConfig(Context context, OwnedWords words);
  runtime::Task<std::string> SetConfig(Context context, OwnedWords words);
  runtime::Task<std::string> CountCopies(Context context, OwnedWords words);  // wait_command.cc
  /// The fewest copies that any shard has.
  runtime::Task<std::string> CountCopiesOfShards(Context context, OwnedWords words);

  DoorState& door_;
};

}  // namespace coterie::door::redis
