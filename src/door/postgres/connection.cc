#include "door/postgres/connection.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "door/postgres/door_state.h"
#include "door/postgres/errors.h"
#include "door/postgres/log_in.h"
#include "door/postgres/recoding.h"
#include "door/postgres/replication_sender.h"
#include "door/postgres/start_up.h"
#include "runtime/sim/scheduler.h"
#include "security/scram.h"
#include "sql/state/channels.h"
#include "sql/state/logins.h"
#include "sql/state/settings.h"

namespace coterie::door::postgres {

using runtime::Task;

namespace {

/// So many messages are obeyed before others have their turn.
constexpr std::size_t kMessagesInTurn = 64;
/// For a client to take what it is told last, and to hang up.
constexpr Duration kLastWords = 2s;
/// How long the notices of a running statement may wait.
constexpr Duration kNoticeDelay = 200ms;

/// Told to each client when it begins, and when they change [PG15 §55.2.7], in PostgreSQL's order.
constexpr std::string_view kReported[] = {"application_name",
                                          "client_encoding",
                                          "DateStyle",
                                          "default_transaction_read_only",
                                          "in_hot_standby",
                                          "integer_datetimes",
                                          "IntervalStyle",
                                          "is_superuser",
                                          "server_encoding",
                                          "server_version",
                                          "session_authorization",
                                          "standard_conforming_strings",
                                          "TimeZone"};

void AppendSetting(std::string& out, std::string_view name, std::string_view value) {
  MessageWriter(out, 'S').Text(name).Text(value);
}

Task<bool> Whole(Task<void> task) {
  co_await std::move(task);
  co_return true;
}

/// It ends without a word: a request to cancel wants none, and what is no protocol reads none.
sql::SqlError Silence() { return {}; }

const sql::SqlError& Shutdown() {
  static const sql::SqlError error{
      .state = "57P01", .message = "terminating connection due to administrator command"};
  return error;
}

sql::SqlError Unwelcome() {
  return {.state = "28000",
          .message = "terminating connection: its user may not go on, or is asked for now"};
}

constexpr std::string_view kDefaultDatabase = "postgres";

/// psql asks for a database named after the user unless it is given one. Other clients get no
/// substitute: frameworks create their database when they see error 3D000.
bool IsBarePsql(const sql::SessionStart& start) {
  return start.database == start.user && std::ranges::any_of(start.settings, [](const auto& one) {
           return one.first == "application_name" && one.second == "psql";
         });
}

/// Clients must not be able to predict it, but a simulation must repeat it.
std::int32_t NewCancelKey(runtime::World& world) {
  if (runtime::SimulationRunning()) return static_cast<std::int32_t>(world.random().Next());
  return LoadBigEndian<std::int32_t>(security::RandomBytes(sizeof(std::int32_t)).data());
}

}  // namespace

Connection::Connection(DoorState& door, std::int32_t process,
                       std::unique_ptr<runtime::Stream> stream)
    : door_(door),
      process_(process),
      key_(NewCancelKey(door.world)),
      peer_(runtime::ToText(stream->peer())),
      encrypted_(stream->encrypted()),
      wire_(door.world, std::move(stream), door.limits),
      statements_(door.limits),
      sender_ended_(door.world.executor()) {
  door_.connections.emplace(process_, this);
}

Connection::~Connection() { door_.connections.erase(process_); }

void Connection::Cancel(std::int32_t key) {
  if (key != key_ || session_ == nullptr) return;
  door_.world.metrics().counter(Metric::kSqlSignals, {"cancel"}).Add();
  if (running_ || sender_ != nullptr) session_->RequestCancel();
}

// A statement gets one more period, since it may be the one that changes its user's password.
void Connection::CheckAccess() {
  if (session_ == nullptr || ended_) return;
  const bool before = std::exchange(unwelcome_, !IsWelcome());
  if (!unwelcome_ || (running_ && !before)) return;
  if (running_) session_->Cancel();
  SayGoodbye(Unwelcome());
}

void Connection::Close() {
  ended_ = true;
  if (running_) session_->Cancel();
  wire_.stream().Close();
}

void Connection::Drain() {
  draining_ = true;
  if (idle_) SayGoodbye(Shutdown());
}

void Connection::SayGoodbye(const sql::SqlError& why) {
  idle_ = false;
  End(why);
  tasks_.Spawn(CloseOnceTold());
}

/// While something is under way it is told with its answer.
void Connection::OnTold() {
  if (running_ && !std::exchange(tells_notices_, true)) tasks_.Spawn(TellNoticesSoon());
  // A client within a transaction must learn at once that it has lost its advisory locks.
  if (ended_ || session_ == nullptr || (!idle_ && (running_ || !session_->has_ended()))) return;
  if (!IsWelcome()) return SayGoodbye(Unwelcome());
  // Notifications that the client does not read stay with the session, which bounds them.
  const bool must_wait = wire_.out().unsent() > door_.limits.unsent_bytes_max ||
                         door_.world.memory().messages().busy();
  if (must_wait && !session_->has_ended()) {
    if (!std::exchange(tells_later_, true)) tasks_.Spawn(TellOnceDrained());
    return;
  }
  Tell();
  if (ended_) {
    idle_ = false;
    tasks_.Spawn(CloseOnceTold());
  } else {
    TellNotifications();
    wire_.out().Release();
  }
}

// A statement that ends or is retried within that time sends only its last attempt's notices.
Task<void> Connection::TellNoticesSoon() {
  co_await runtime::Sleep(door_.world.executor(), kNoticeDelay);
  tells_notices_ = false;
  if (!running_ || ended_ || session_ == nullptr) co_return;
  // A statement that has not noticed this by now may be waiting for the client.
  if (session_->has_ended()) {
    Tell();
    tasks_.Spawn(CloseOnceTold());
    co_return;
  }
  if (wire_.out().unsent() > door_.limits.unsent_bytes_max) co_return;
  Tell();
  wire_.out().Release();
}

Task<bool> Connection::SendNotices() {
  if (ended_) co_return false;
  Tell();
  wire_.out().Release();
  co_return co_await GiveWay();
}

Task<void> Connection::TellOnceDrained() {
  const bool open = co_await wire_.out().Drained(door_.limits.unsent_bytes_max);
  co_await door_.world.memory().messages().Pace(door_.world.executor());
  tells_later_ = false;
  if (open) OnTold();
}

sql::SqlStatus Connection::AdmitStatement(const sql::Prepared& statement) {
  // A refused COMMIT or ROLLBACK would leave the transaction open, which no client expects.
  if (!identity_ || statement.ends_transaction) return {};
  const Status admitted = door_.access->AdmitRequest(*identity_);
  if (!admitted) return std::unexpected(ToSqlError(admitted.error()));
  return {};
}

Task<void> Connection::CloseOnceTold() {
  const Instant deadline = door_.world.Now() + kLastWords;
  (void)co_await runtime::WithDeadline(door_.world.executor(), wire_.out().Drained(0), deadline);
  wire_.stream().Close();
}

void Connection::End(const sql::SqlError& why) {
  AppendError(wire_.out().bytes(), kFatal, why, {}, encoding());
  door_.records.Failed({}, why.state, waits_);
  if (sender_ != nullptr) sender_->Stop();
  ended_ = true;
}

Task<void> Connection::Run() {
  tasks_.Spawn(wire_.out().Write());
  const bool begun = co_await Begin();
  if (begun) co_await Serve();
  if (sender_ != nullptr) {
    ended_ = true;
    co_await StopSending();
  }
  statements_.CloseAll();
  user_connection_.reset();
  if (session_ != nullptr && !said_goodbye_) {
    session_->SetEnding(ended_ ? sql::Session::Ending::kFatalError
                               : sql::Session::Ending::kConnectionLost);
  }
  session_.reset();  // what it holds is free before the client knows that it was let go
  const Instant deadline = door_.world.Now() + kLastWords;
  const auto taken =
      co_await runtime::WithDeadline(door_.world.executor(), wire_.out().Drained(0), deadline);
  if (taken.value_or(false)) {
    (void)co_await runtime::WithDeadline(door_.world.executor(), Whole(wire_.LetRead()), deadline);
  }
  wire_.stream().Close();
}

Task<bool> Connection::Begin() {
  const Instant deadline = door_.world.Now() + door_.limits.login_patience;
  auto opened = co_await runtime::WithDeadline(door_.world.executor(), LogInAndOpen(), deadline);
  if (!opened) co_return false;
  if (!*opened) {
    if (!opened->error().state.empty()) End(opened->error());
    co_return false;
  }
  (void)session_->TakeTold();  // all of it is told here
  for (const std::string_view name : kReported) {
    const std::string& value = reported_settings_[std::string(name)] = session_->Setting(name);
    AppendSetting(wire_.out().bytes(), name, EncodeLossy(value, encoding()));
  }
  MessageWriter(wire_.out().bytes(), 'K').Int32(process_).Int32(key_);
  Ready();
  co_return true;
}

Task<sql::SqlStatus> Connection::LogInAndOpen() {
  std::optional<std::string_view> packet = wire_.TakeStartUp();
  while (!packet) {
    const bool more = co_await wire_.Fill();
    if (!more) co_return std::unexpected(Silence());
    packet = wire_.TakeStartUp();
  }
  if (LoadBigEndian<std::int32_t>(packet->data()) == kCancelRequest) {
    co_await door_.Cancel(std::string(packet->substr(sizeof kCancelRequest)));
    co_return std::unexpected(Silence());
  }
  auto start = ReadStartUp(*packet);
  if (!start) co_return std::unexpected(std::move(start.error()));
  AppendNegotiation(wire_.out().bytes(), *start);
  auto identity = co_await LogIn(door_.access, &wire_, start->user);
  if (!identity) co_return std::unexpected(std::move(identity.error()));
  identity_ = std::move(*identity);
  database_ = start->database;
  replicates_ = start->replicates;
  if (!IsWelcome() && !IsSqlLogin()) {
    sql::SqlError denied{
        .state = "42501",
        .message = fmt::format("permission denied for database \"{}\"", database_)};
    denied.detail = "User does not have CONNECT privilege.";
    co_return std::unexpected(std::move(denied));
  }
  if (identity_) {
    Result<node::UserConnection> counted = door_.access->Connect(*identity_);
    if (!counted) {
      co_return std::unexpected(sql::SqlError{
          .state = "53300",
          .message = fmt::format("too many connections for role \"{}\"", identity_->user),
          .detail = counted.error().message});
    }
    user_connection_ = std::move(*counted);
  }
  wire_.AcceptLargeMessages();
  sql::SessionStart wanted{.user = std::move(start->user),
                           .database = std::move(start->database),
                           .client_address = peer_,
                           .process = process_,
                           .settings = std::move(start->settings),
                           .rights = [this] { return RightsNow(); },
                           .memory = wire_.account(),
                           .cancel_key = key_,
                           .encrypted = encrypted_};
  auto session = co_await door_.new_session(wanted);
  if (!session && session.error().state == "3D000" && IsBarePsql(wanted) &&
      RightsNow() == nullptr) {
    const sql::SqlError notice{
        .state = "00000",
        .message = fmt::format("database \"{}\" does not exist; connected to \"{}\" instead",
                               database_, kDefaultDatabase)};
    database_ = wanted.database = kDefaultDatabase;
    session = co_await door_.new_session(std::move(wanted));
    if (session) AppendNotice(wire_.out().bytes(), "NOTICE", notice);
  }
  if (!session) co_return std::unexpected(std::move(session.error()));
  if (replicates_) COT_CO_TRY((*session)->CheckMayReplicate());
  session_ = std::move(*session);
  session_->OnTold([this] { OnTold(); });
  session_->OnManyNotices([this] { return SendNotices(); });
  session_->OnListStatements([this] { return statements_.List(); });
  style_.emplace(door_.style_of, *session_);
  co_return sql::SqlStatus();
}

const access::Rights* Connection::RightsNow() const {
  static const access::Rights kNone;
  node::AccessControl* const access = door_.access;
  if (access == nullptr || !access->on()) return nullptr;
  const access::Rights* const rights = identity_ ? access->RightsOf(*identity_) : nullptr;
  return rights == nullptr ? &kNone : rights;
}

bool Connection::IsWelcome() const {
  node::AccessControl* const access = door_.access;
  if (access == nullptr || !access->on()) return true;
  // Who has got rules of Redis since it came is served by no other door.
  if (!identity_ || !access->RedisRulesOf(*identity_).empty()) return false;
  const access::Rights* const rights = access->RightsOf(*identity_);
  if (rights == nullptr) return false;
  const access::Users& users = access->users();
  if (rights->AllowsSome(database_) || admitted_revision_ == users.revision) return true;
  if (!sql::MayConnectAsPublic(users, identity_->user, database_)) return false;
  admitted_revision_ = users.revision;
  return true;
}

bool Connection::IsSqlLogin() const {
  if (!identity_ || !door_.access->RedisRulesOf(*identity_).empty()) return false;
  const access::Users& users = door_.access->users();
  const std::optional<access::Principal> user = FindPrincipal(users, identity_->user);
  return user && sql::IsSqlLogin(users, *user);
}

Duration Connection::Patience() const {
  const bool waits =
      !extended_ && wire_.empty() && session_->transaction() != sql::Session::Transaction::kIdle;
  if (!waits) return {};
  const std::string most = session_->Setting("idle_in_transaction_session_timeout");
  return std::chrono::milliseconds(sql::Milliseconds(most).value_or(0));
}

Task<bool> Connection::FillWithin(Duration patience) {
  const Instant until = door_.world.Now() + patience;
  const auto more = co_await runtime::WithDeadline(door_.world.executor(), wire_.Fill(), until);
  if (!more) {
    End({.state = "25P03", .message = "terminating connection due to idle-in-transaction timeout"});
  }
  co_return more.value_or(false);
}

Task<void> Connection::Serve() {
  for (std::size_t obeyed = 1; !ended_; ++obeyed) {
    const std::optional<Message> message = wire_.Take();
    if (!message) {
      idle_ = !wire_.problem() && wire_.empty() && !extended_ &&
              session_->transaction() == sql::Session::Transaction::kIdle;
      if (idle_ && draining_) {
        idle_ = false;
        co_return End(Shutdown());
      }
      const Duration patience = Patience();
      bool more = false;
      if (patience == Duration()) {
        more = co_await wire_.Fill();
      } else {
        more = co_await FillWithin(patience);
      }
      idle_ = false;
      if (!more) break;
      continue;
    }
    said_goodbye_ = message->type == 'X';
    if (said_goodbye_) co_return;
    if (sender_ != nullptr) {
      co_await ObeyWhileSending(*message);
      continue;
    }
    if (passes_over_ && message->type != 'S') continue;
    if (!IsWelcome()) co_return End(Unwelcome());
    Task<void> obeying = Obey(*message);
    ResetWaits();
    obeying.WorkFor(&waits_);
    running_ = true;
    co_await std::move(obeying);
    running_ = false;
    if (span_ && (message->type != 'E' || !wire_.IsNext('S'))) span_.End();
    if (wire_.out().unsent() > door_.limits.unsent_bytes_max) {
      const bool open = co_await GiveWay();
      if (!open) co_return;
    }
    if (obeyed % kMessagesInTurn == 0) co_await runtime::Yield(door_.world.executor());
  }
  if (wire_.problem()) End(*wire_.problem());
}

void Connection::StartSpan(std::string_view statement) {
  if (span_ || !door_.world.tracer().enabled()) return;
  span_.StartRequest(door_.world, waits_, "postgres", runtime::TraceParentInComment(statement),
                     record_.begun);
}

void Connection::ResetWaits() {
  const runtime::TraceContext trace = waits_.trace();
  waits_ = {};
  waits_.set_trace(trace);
}

sql::SqlStatus Connection::Accept(Message& message, std::string& decoded) const {
  if (message.type == 'd') return {};
  if (message.too_large) {
    return std::unexpected(sql::SqlError{
        .state = "54000",
        .message = "message is too large",
        .detail = fmt::format("It may have {} bytes.", door_.limits.message_bytes_max)});
  }
  if (message.refused) return std::unexpected(wire_.refusal());
  if (encoding() == nullptr || !HasClientText(message.type)) return {};
  COT_ASSIGN(decoded, DecodeMessage(message, *encoding()));
  message.body = decoded;
  return {};
}

Task<void> Connection::Obey(Message message) {
  constexpr std::string_view kExtended = "PBDEC";
  extended_ = kExtended.contains(message.type);
  record_ = {{}, peer_, door_.world.Now()};
  std::string decoded;
  if (const sql::SqlStatus accepted = Accept(message, decoded); !accepted) {
    Failed(accepted.error());
    if (!extended_) co_await EndImplicit();
    co_return;
  }
  switch (message.type) {
    case 'Q':
      co_await Query(message.body);
      break;
    case 'P':
      co_await Parse(message.body);
      break;
    case 'B':
      co_await Bind(message.body);
      break;
    case 'E':
      co_await Execute(message.body);
      break;
    case 'D':
      co_await Describe(message.body);
      break;
    case 'C':
      CloseNamed(message.body);
      break;
    case 'H':
      wire_.out().Release();
      break;
    case 'S':
      passes_over_ = false;
      co_await EndImplicit();
      break;
    case 'F':
      Failed({.state = "0A000",
              .message = "function calls by the protocol are not served",
              .hint = "Call the function in a SELECT."});
      co_await EndImplicit();
      break;
    default:  // 'd', 'c', 'f': what follows a COPY that has failed
      break;
  }
}

void Connection::Report(const sql::SqlError& error, std::string_view where) {
  // The statement and the message may quote values, so only the client gets them.
  if (error.Is("XX000"))
    door_.world.log().Error("postgres", "a statement of {} failed with an internal error", peer_);
  Tell();
  if (ended_) return;
  AppendError(wire_.out().bytes(), kError, error, where, encoding());
  // A Flush that follows is skipped like any other message, so the error must not wait for one.
  wire_.out().Release();
  door_.records.Failed(record_, error.state, waits_);
  span_.Fail(error.state);
}

void Connection::Failed(const sql::SqlError& error, std::string_view where) {
  Report(error, where);
  session_->Fail();
  passes_over_ = extended_;
}

void Connection::Tell() {
  sql::Session::Told told = session_->TakeTold();
  for (const auto& notice : told.notices) {
    AppendNotice(wire_.out().bytes(), notice.severity, notice.what, encoding());
  }
  std::ranges::move(told.settings, std::back_inserter(changed_settings_));
  for (const auto& batch : told.notifications) notification_bytes_ += batch->memory.bytes();
  std::ranges::move(told.notifications, std::back_inserter(notifications_));
  notifications_memory_.Resize(std::span(notifications_).size_bytes());
  // They wait here until the transaction ends.
  if (notification_bytes_ > sql::Channels::kUntakenBytesMax && !told.end) {
    told.end = {.state = "53200",
                .message = "terminating connection: its notifications are not taken"};
  }
  if (told.end && !ended_) End(*told.end);
}

void Connection::TellNotifications() {
  notifications_memory_.Resize(0);
  notification_bytes_ = 0;
  for (const auto& batch : std::exchange(notifications_, {})) {
    std::string messages;
    for (const auto& [process, channel, payload] : batch->all) {
      MessageWriter(messages, 'A')
          .Int32(process)
          .Text(EncodeLossy(channel, encoding()))
          .Text(EncodeLossy(payload, encoding()));
    }
    wire_.out().Append(door_.world.memory().messages().Share(std::move(messages)));
  }
}

void Connection::TellSettings() {
  const auto changes = std::exchange(changed_settings_, {});
  std::map<std::string_view, std::string_view> last;
  for (const auto& [name, value] : changes) last[name] = value;
  for (const auto& [name, value] : changes) {
    std::string& reported = reported_settings_[name];
    if (reported == last[name]) continue;
    reported = last[name];
    AppendSetting(wire_.out().bytes(), name, EncodeLossy(reported, encoding()));
  }
}

void Connection::Ready() {
  if (!ended_) Tell();
  if (ended_) return;
  std::string& out = wire_.out().bytes();
  const sql::Session::Transaction transaction = session_->transaction();
  // What a failed transaction has set is about to be taken back.
  if (transaction != sql::Session::Transaction::kFailed) TellSettings();
  if (transaction == sql::Session::Transaction::kIdle) TellNotifications();
  MessageWriter(out, 'Z').Byte(static_cast<char>(transaction));
  wire_.out().Release();
}

}  // namespace coterie::door::postgres
