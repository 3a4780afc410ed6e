#include "door/postgres/postgres_door.h"

#include <chrono>
#include <optional>
#include <utility>

#include "door/common/host.h"
#include "door/postgres/connection.h"
#include "door/postgres/door_state.h"
#include "door/postgres/errors.h"
#include "door/postgres/opening_stream.h"
#include "sql/activity/process_ids.h"

namespace coterie::door::postgres {
namespace {

sql::SqlError RefusalOf(const Error& why) {
  if (why.code == ErrorCode::kTooManyClients) {
    return {.state = "53300", .message = "sorry, too many clients already"};
  }
  if (why.code == ErrorCode::kNeedsTls) {
    return {.state = "28000",
            .message = "this port takes encrypted connections only",
            .hint = "Use sslmode=require or stricter, with sslcert, sslkey and sslrootcert."};
  }
  return ToSqlError(why);
}

/// A client that is not served. What it wants to cancel is cancelled: its other connection is.
class Refused final : public net::StreamServer::Connection {
 public:
  Refused(DoorState& door, std::unique_ptr<runtime::Stream> stream, sql::SqlError why)
      : door_(door), why_(std::move(why)), wire_(door.world, std::move(stream), door.limits) {}

  runtime::Task<void> Run() override {
    writing_.Spawn(wire_.out().Write());
    std::optional<std::string_view> packet = wire_.TakeStartUp();
    while (!packet) {
      const bool more = co_await wire_.Fill();
      if (!more) co_return;
      packet = wire_.TakeStartUp();
    }
    if (LoadBigEndian<std::int32_t>(packet->data()) == kCancelRequest) {
      co_await door_.Cancel(std::string(packet->substr(sizeof kCancelRequest)));
      co_return;
    }
    AppendError(wire_.out().bytes(), kFatal, why_);
    const bool told = co_await wire_.out().Drained(0);
    if (told) co_await wire_.LetRead();
  }
  void Drain() override {}
  void Close() override { wire_.stream().Close(); }

 private:
  DoorState& door_;
  const sql::SqlError why_;
  Wire wire_;
  runtime::Scope writing_;  // last
};

}  // namespace

DoorState::DoorState(runtime::World& the_world, PostgresDoorOptions options)
    : world(the_world),
      new_session(std::move(options.new_session)),
      style_of(std::move(options.style_of)),
      access(options.access),
      limits(options.limits),
      process_base(options.process_base),
      reactor(static_cast<std::int32_t>(options.reactor)),
      reactors(static_cast<std::int32_t>(options.reactors)),
      forward_cancel(std::move(options.forward_cancel)),
      records(the_world),
      acceptor(the_world, "postgres", *this) {}

std::unique_ptr<DoorState::Client> DoorState::Open(std::unique_ptr<runtime::Stream> stream) {
  if (std::ssize(connections) >= (sql::kConnectionProcesses - 1) / reactors)
    return Refuse(std::move(stream), Fail(ErrorCode::kTooManyClients).error());
  do {
    const bool wraps = last_process == 0 || last_process + reactors >= sql::kConnectionProcesses;
    last_process = wraps ? reactor + 1 : last_process + reactors;
  } while (connections.contains(process_base + last_process));
  if (access != nullptr && watching.empty()) watching.Spawn(WatchAccess());
  return std::make_unique<postgres::Connection>(*this, process_base + last_process,
                                                std::move(stream));
}

runtime::Task<void> DoorState::WatchAccess() {
  constexpr Duration kAccessCheckInterval = std::chrono::seconds(1);
  do {
    co_await runtime::Sleep(world.executor(), kAccessCheckInterval);
    if (!access->on()) continue;
    for (const auto& [process, connection] : connections) connection->CheckAccess();
  } while (!connections.empty());
}

std::unique_ptr<DoorState::Client> DoorState::Refuse(std::unique_ptr<runtime::Stream> stream,
                                                     const Error& why) {
  return std::make_unique<Refused>(*this, std::move(stream), RefusalOf(why));
}

std::unique_ptr<runtime::Stream> DoorState::Settle(std::unique_ptr<runtime::Stream> stream,
                                                   bool tls) {
  return std::make_unique<OpeningStream>(std::move(stream), tls);
}

runtime::Task<void> DoorState::Cancel(std::string request) {
  FieldReader fields(request);
  const std::int32_t process = fields.Int32();
  const std::int32_t key = fields.Int32();
  if (!fields.problem().empty()) co_return;
  if (const auto found = connections.find(process); found != connections.end()) {
    found->second->Cancel(key);
  } else if (forward_cancel) {
    co_await forward_cancel(process, key);
  }
}

PostgresDoor::PostgresDoor(runtime::World& world, PostgresDoorOptions options, sql::Server* server)
    : state_(std::make_unique<DoorState>(world, std::move(options))), server_(server) {}
PostgresDoor::~PostgresDoor() = default;

Acceptor& PostgresDoor::acceptor() { return state_->acceptor; }

}  // namespace coterie::door::postgres
