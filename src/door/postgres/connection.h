#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "door/postgres/client_style.h"
#include "door/postgres/records.h"
#include "door/postgres/statements.h"
#include "door/postgres/wire.h"
#include "net/stream_server.h"
#include "node/access/access_control.h"
#include "runtime/scope.h"
#include "runtime/span.h"
#include "runtime/sync.h"
#include "runtime/waits.h"
#include "sql/session.h"

namespace coterie::door::postgres {

class CopyReader;
class ReplicationSender;
struct DoorState;

/// One client: its messages are obeyed one after another, by its session.
class Connection final : public net::StreamServer::Connection {
 public:
  Connection(DoorState& door, std::int32_t process, std::unique_ptr<runtime::Stream> stream);
  ~Connection() override;
  Connection(const Connection&) = delete;

  runtime::Task<void> Run() override;
  void Drain() override;
  void Close() override;
  /// Ends the statement that runs, if one does and `key` is this connection's.
  void Cancel(std::int32_t key);
  /// Ends the connection if its user has lost access, whatever it is doing. Called periodically.
  void CheckAccess();

 private:
  enum class Ran : std::uint8_t { kFailed, kSuspended, kDone };

  // connection.cc: from the start-up packet to the last word.

  /// Until it may ask; false: it was refused, or has gone.
  runtime::Task<bool> Begin();
  runtime::Task<sql::SqlStatus> LogInAndOpen();
  runtime::Task<void> Serve();
  /// How long a client may leave its transaction alone that is to speak next; 0: as long as it
  /// likes, or it has none.
  Duration Patience() const;
  /// Wire::Fill; false as well if that time is over, and then the client is told.
  runtime::Task<bool> FillWithin(Duration patience);
  runtime::Task<void> Obey(Message message);
  /// Whether its user may use something of the database: that may change while it is connected.
  bool IsWelcome() const;
  /// Whether the session decides about its user's CONNECT, once it has found the database.
  bool IsSqlLogin() const;
  /// Null: users are not asked for.
  const access::Rights* RightsNow() const;
  /// Null: UTF-8.
  const sql::Encoding* encoding() const {
    return session_ == nullptr ? nullptr : session_->ClientEncoding();
  }
  /// Whether the message arrived whole, and could be converted. Its new body is kept in `decoded`.
  sql::SqlStatus Accept(Message& message, std::string& decoded) const;
  void Report(const sql::SqlError& error, std::string_view where = {});
  /// The same for one by which the transaction fails; what follows in an extended query is passed
  /// over until Sync.
  void Failed(const sql::SqlError& error, std::string_view where = {});
  /// The last that it is told.
  void End(const sql::SqlError& why);
  /// Ends, with nothing under way.
  void SayGoodbye(const sql::SqlError& why);
  /// The session has something to tell though nobody has asked.
  void OnTold();
  runtime::Task<void> CloseOnceTold();
  /// Tells what the session has to tell: notices at once, the rest before it is ready.
  void Tell();
  /// Sends the notices of a statement that is still running after a while.
  runtime::Task<void> TellNoticesSoon();
  /// See Session::OnManyNotices.
  runtime::Task<bool> SendNotices();
  /// Calls OnTold once the client has read most of what it was sent.
  runtime::Task<void> TellOnceDrained();
  /// Counts a statement against its user's rate. Error: 53000.
  sql::SqlStatus AdmitStatement(const sql::Prepared& statement);
  void TellNotifications();
  void TellSettings();
  void Ready();

  // query.cc: simple queries.

  runtime::Task<void> Query(std::string_view text);
  /// Runs one of the statements of `text`, which begins there; false: it failed. `alone`: it is the
  /// only one.
  runtime::Task<bool> RunStatement(std::string statement, std::string_view text, std::size_t at,
                                   bool alone);
  /// Commits what runs outside of BEGIN, or undoes it; then the client may go on.
  runtime::Task<void> EndImplicit();

  // replication.cc

  runtime::Task<void> Replicate(std::string command);
  runtime::Task<void> SendChanges();
  /// Returns once sender_ is null.
  runtime::Task<void> StopSending();
  runtime::Task<void> ObeyWhileSending(Message message);

  // extended_query.cc: a message each.

  runtime::Task<void> Parse(std::string_view body);
  runtime::Task<void> Bind(std::string_view body);
  runtime::Task<void> Execute(std::string_view body);
  runtime::Task<void> Describe(std::string_view body);
  void CloseNamed(std::string_view body);

  // results.cc: rows, and data in place of them.

  /// Sends up to `limit` rows, 0: all; also what there is beside rows, but not the tag.
  runtime::Task<Ran> Send(OpenPortal* open, std::size_t limit);
  runtime::Task<bool> CopyIn(OpenPortal* open);
  runtime::Task<bool> CopyOut(OpenPortal* open);
  /// The next message of a COPY from the client; nullopt: it has gone.
  runtime::Task<std::optional<Message>> NextOfCopy();
  /// Errors: 57014 if the client gives up, 54000, 08P01.
  sql::SqlStatus AddToCopy(const Message& message, CopyReader* reader) const;
  /// Whether it was a DEALLOCATE of what was prepared by the protocol, and has been done.
  bool Deallocated(std::string_view text) {
    return session_->transaction() != sql::Session::Transaction::kFailed &&
           statements_.Deallocate(text);
  }
  /// Opens span_ if the statement is sampled.
  void StartSpan(std::string_view statement);
  void ResetWaits();
  /// "": the statement was empty.
  void AppendTag(std::string_view tag);
  /// Lets others have their turn, and the client take what it was sent; false: it has gone.
  runtime::Task<bool> GiveWay();

  DoorState& door_;
  const std::int32_t process_;
  const std::int32_t key_;
  const std::string peer_;
  const bool encrypted_;
  Wire wire_;
  std::optional<node::Identity> identity_;  // nullopt: users were not asked for
  // The revision of the users in which PUBLIC's CONNECT last admitted its user.
  mutable std::uint64_t admitted_revision_ = 0;
  node::UserConnection user_connection_;
  std::string database_;                       // a keyspace's name
  std::unique_ptr<sql::Session> session_;      // null: it has not begun
  Statements statements_;                      // before the session ends
  std::optional<ClientStyle> style_;           // once there is a session
  std::unique_ptr<ReplicationSender> sender_;  // null: it does not stream changes
  runtime::Notification sender_ended_;
  bool replicates_ = false;  // it takes the commands of the replication protocol
  /// Of a simple query's last statement: it is told once that is committed.
  std::optional<std::string> held_tag_;
  std::vector<std::pair<std::string, std::string>> changed_settings_;
  std::map<std::string, std::string, std::less<>> reported_settings_;  // as the client knows them
  sql::Session::Told::Notifications notifications_;
  std::size_t notification_bytes_ = 0;
  runtime::Reservation notifications_memory_{wire_.account()};
  runtime::Waits waits_;
  runtime::Span span_;  // of a simple query, or of an Execute and the Sync that follows it
  Records::Statement record_;
  const OpenPortal* bound_last_ = nullptr;  // not to be looked into
  bool executed_ = false;                   // something, since the last Sync
  bool extended_ = false;                   // the message is part of an extended query
  bool passes_over_ = false;                // until Sync
  bool running_ = false;
  bool idle_ = false;           // it waits for the client, and nothing is under way
  bool unwelcome_ = false;      // at the last CheckAccess
  bool tells_later_ = false;    // see TellOnceDrained
  bool tells_notices_ = false;  // see TellNoticesSoon
  bool said_goodbye_ = false;   // the client has sent Terminate
  bool draining_ = false;
  bool ended_ = false;
  runtime::Scope tasks_;  // last: they use everything above
};

}  // namespace coterie::door::postgres
