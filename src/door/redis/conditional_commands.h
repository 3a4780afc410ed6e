#pragma once

#include <string>

#include "door/redis/route/forward.h"
#include "service/redis/executor.h"

namespace coterie::door::redis {

/// Conditional string commands on lww keyspaces, run at a node that serves the key: what is there,
/// a hash too, is judged where they are decided.
class ConditionalCommands final : public Executor {
 public:
  /// Both outlive it. `strings` decides, on a node with the key's shard.
  ConditionalCommands(Forwarder& forwarder, Executor& strings)
      : forwarder_(forwarder), strings_(strings) {}

  Step Begin(const Context&, Words, std::string&, node::WriteTicket&) override {
    return Step::kSuspend;
  }
  runtime::Task<std::string> Run(Context context, OwnedWords words) override;

 private:
  Forwarder& forwarder_;
  Executor& strings_;
};

}  // namespace coterie::door::redis
