#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "model/redis/commands/view.h"
#include "model/redis/scripts/interpreter.h"
#include "runtime/memory_budget.h"
#include "runtime/world.h"

namespace coterie::redis::ordered {

/// How scripts reach the subscribers of channels. Either may be empty: there are none.
struct Publishing {
  std::function<void(std::string_view channel, std::string_view message)> publish;
  /// Who would take a message on this node.
  std::function<std::size_t(std::string_view channel)> receivers;
  /// Called with the number of expired keys that a committed transaction removed. May be empty.
  std::function<void(std::uint64_t keys)> expired = {};
};

/// What the scripts of one node share.
struct Scripting {
  Scripting(runtime::World& the_world, Publishing the_publishing)
      : world(the_world),
        publishing(std::move(the_publishing)),
        interpreter([&the_world] { return the_world.BootNow(); }),
        cache_(the_world.memory().Charge(runtime::MemoryConsumer::kCatalogs)) {}

  /// The date of all nodes in microseconds; no script is told the same as another.
  std::int64_t NextDate();
  /// Counts what the interpreter keeps between scripts in the node's budget.
  void CountCache() { cache_.Resize(interpreter.memory_bytes()); }

  runtime::World& world;
  const Publishing publishing;
  scripts::Interpreter interpreter;
  /// The error, a static text, of a script's FLUSHDB or FLUSHALL; "": it may run. Empty: all may.
  std::function<std::string_view(std::string_view keyspace, CommandId)> flush_refusal;

 private:
  std::int64_t last_date_ = 0;
  runtime::MemoryCharge cache_;
};

/// Runs a script or function that the interpreter keeps as a part of the call's transaction, and
/// answers it. One that goes over a bound takes the transaction with it. `allows_oom`: whether it
/// has the flag allow-oom; nullopt: it declares no flags, and only its calls are refused.
void RunScript(const Call& call, scripts::Interpreter::Run run, bool reads_only,
               std::optional<bool> allows_oom);
/// How a library is read: it calls no commands.
class LibraryReader final : public scripts::Host {
 public:
  explicit LibraryReader(Scripting& scripting) : scripting_(scripting) {}
  bool Call(Words, int, std::string&) override { return false; }
  void Log(int level, std::string_view text) override;

 private:
  Scripting& scripting_;
};

/// Sends what is for subscribers, once what is in the view has happened.
void SendMessages(View& view);
void SendMessages(const Scripting& scripting, std::vector<View::Message> messages);

}  // namespace coterie::redis::ordered
