#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

#include "service/redis/executor.h"

namespace coterie::redis {

/// What MULTI and WATCH left behind on one connection. The connection owns it, puts it into its
/// Context, and tells it what the door itself refuses; everything else is OrderedCommands'.
class Transaction {
 public:
  static constexpr std::size_t kCommandsMax = 10'000;
  static constexpr std::size_t kBytesMax = 1536u << 10;
  // In Raft and primary keyspaces.
  static constexpr std::size_t kLargeCommandsMax = 2'000'000;
  static constexpr std::size_t kLargeBytesMax = 128u << 20;
  static constexpr std::size_t kWatchedMax = 1000;

  /// What may be queued.
  struct Limits {
    std::size_t commands = kCommandsMax;
    std::size_t bytes = kBytesMax;  ///< of their arguments
    std::string ErrorText() const;
  };
  static Limits LimitsOf(const Context& context);

  Transaction();
  ~Transaction();
  Transaction(const Transaction&) = delete;

  /// Between MULTI and EXEC or DISCARD: commands are queued.
  bool queueing() const;
  /// How many there are.
  std::size_t queued() const;
  /// The memory that they and the watched keys take.
  std::size_t bytes() const;
  /// What one more command adds to that.
  static std::size_t BytesOf(Words words);
  /// The door refused a command (unknown, word count, not of this kind of keyspace): if open, EXEC
  /// will answer EXECABORT.
  void OnRefused();
  /// RESET, or the end of the connection.
  void Reset();

 private:
  friend class OrderedCommands;
  struct State;
  std::unique_ptr<State> state_;
};

}  // namespace coterie::redis
