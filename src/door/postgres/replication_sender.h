#pragma once

#include <memory>
#include <optional>
#include <string_view>

#include "door/postgres/wire.h"
#include "runtime/sync.h"
#include "runtime/world.h"
#include "sql/change_stream.h"

namespace coterie::door::postgres {

/// The CopyBoth phase of START_REPLICATION [PG15 §55.4]. One task runs it, while the connection's
/// own task goes on reading the consumer's messages.
class ReplicationSender final : public sql::ChangeSink {
 public:
  /// `world` and `wire` outlive it. `timeout` 0: the consumer may be silent for any time.
  ReplicationSender(runtime::World& world, Wire& wire, std::unique_ptr<sql::ChangeStream> stream,
                    Duration timeout);

  /// Until Stop or an error. The slot is released afterwards. Errors: those of ChangeStream; 57P05,
  /// the consumer was silent for too long.
  runtime::Task<sql::SqlStatus> Run();
  void Stop() { stopped_ = true; }
  /// Takes the body of a CopyData message. Error: 08P01.
  sql::SqlStatus TakeFeedback(std::string_view body);

  void Add(sql::Lsn lsn, std::uint32_t xid, std::string_view message) override;
  runtime::Task<bool> Flush(bool whole) override;

 private:
  void SendKeepalive(bool wants_reply);
  void AppendTime();

  runtime::World& world_;
  Wire& wire_;
  const std::unique_ptr<sql::ChangeStream> stream_;
  const Duration timeout_;
  Instant heard_at_ = world_.Now();
  Instant keepalive_at_{};
  sql::Lsn announced_ = 0;  // by the last keepalive
  bool awaits_reply_ = false;
  bool stopped_ = false;
  bool timed_out_ = false;
};

}  // namespace coterie::door::postgres
