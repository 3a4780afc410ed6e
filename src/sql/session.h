#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "runtime/memory_budget.h"
#include "runtime/task.h"
#include "sql/error.h"
#include "sql/types/datum.h"

namespace coterie::access {
class Rights;
}

namespace coterie::sql {

class Encoding;
struct ReplicationReply;

/// A column of a result as RowDescription tells it.
struct Column {
  std::string name;
  Oid type = 0;
  std::int32_t modifier = -1;
  Oid table = 0;  ///< 0: it is no table's column
  std::int16_t attribute = 0;
  Oid collation = 0;  ///< 0: the default
};

/// A parsed and checked statement, for any number of executions. `columns` may change with the
/// tables: Bind checks it (0A000 "cached plan must not change result type").
struct Prepared {
  virtual ~Prepared() = default;
  std::string text;
  std::vector<Oid> parameters;
  std::vector<Column> columns;
  bool selects = false;           ///< it returns rows even if it has no columns: SELECT FROM t
  bool ends_transaction = false;  ///< COMMIT, ROLLBACK and the like
  bool runs_routine = false;      ///< CALL or DO
  std::vector<int> outputs{};     ///< of CALL: see ProcedureCall::outputs
  mutable runtime::MemoryCharge charge;  ///< once it is kept: see state/node_memory.h
  // For pg_prepared_statements.
  std::string source{};                  ///< the whole PREPARE statement, if there was one
  mutable std::int64_t prepared_at = 0;  ///< as timestamptz
  mutable std::uint64_t executions = 0;

  bool returns_rows() const { return selects || !columns.empty(); }
};

/// COPY, seen from the session: the door does formats and the conversation.
struct CopyOrder {
  bool from_client = false;
  enum class Format : std::uint8_t { kText, kCsv, kBinary } format = Format::kText;
  std::vector<Column> columns;
  char delimiter = '\t';
  std::string null = "\\N";
  bool header = false;
  bool match_header = false;
  char quote = '"';
  char escape = '"';
  std::vector<bool> force_quote{};     ///< by column; empty: none
  std::vector<bool> force_not_null{};  ///< the same
  std::vector<bool> force_null{};      ///< the same
  /// Of text and CSV; nullopt: the client's. Null: UTF-8.
  std::optional<const Encoding*> encoding{};
};

/// One execution of a statement, whose rows are taken as they are wanted.
class Portal {
 public:
  virtual ~Portal() = default;
  /// Up to `limit` rows (0: as many as one turn gives); `done`: there are no more, and `tag` says
  /// what was done ("SELECT 3", "INSERT 0 1"). An empty statement has an empty tag.
  struct Rows {
    std::vector<Row> rows;
    bool done = false;
    std::string tag;
  };
  virtual runtime::Task<SqlResult<Rows>> Fetch(std::size_t limit) = 0;
  virtual const std::vector<Column>& columns() const = 0;
  /// Null: it is no COPY from or to the client. COPY TO: rows come by Fetch.
  virtual const CopyOrder* copy() const { return nullptr; }
  /// Whether the transaction or savepoint in which it was bound has ended.
  virtual bool is_gone() const { return false; }
  /// What would stop it before its first row. Errors: 42501, 25006.
  virtual SqlStatus CheckAllowed() const { return {}; }
  /// COPY FROM: takes rows in; then Fetch gives the tag. Bounded by the caller: some 1,000 rows or
  /// 1 MiB each.
  virtual runtime::Task<SqlStatus> Take(std::vector<Row> rows) = 0;
  /// A COPY has received or sent so many more bytes. Error: 57014.
  virtual SqlStatus CountCopied(std::size_t /*bytes*/) { return {}; }
};

/// One client's session: its transaction, settings, prepared statements of SQL's own PREPARE, and
/// cursors. One thing at a time, but for Cancel. Destroying it ends its transaction.
class Session {
 public:
  virtual ~Session() = default;

  /// Cuts a simple query into its statements. Error: 42601 with its position in `text`.
  /// `text` outlives the task.
  virtual runtime::Task<SqlResult<std::vector<std::string>>> Split(std::string_view text) = 0;
  /// `parameters`: types that the client names; 0 or missing: to be found out. Errors: of the
  /// statement, 42P18 for a parameter whose type cannot be found out.
  virtual runtime::Task<SqlResult<std::shared_ptr<const Prepared>>> Prepare(
      std::string text, std::vector<Oid> parameters) = 0;
  /// Requires: `values` are of the parameters' types.
  virtual runtime::Task<SqlResult<std::unique_ptr<Portal>>> Bind(
      std::shared_ptr<const Prepared> statement, Row values) = 0;
  /// The statement that was bound last is all there will be until EndImplicit: a simple query of
  /// one statement, or Execute with Sync right behind it. So it is committed as it ends, and tried
  /// anew as often as others were faster, before any of its rows is shown. Who does not say so may
  /// get 40001 from EndImplicit. Before the portal's first Fetch or Take.
  virtual void Alone() {}
  /// The end of a simple query, or Sync: what runs outside of BEGIN is committed, or, if something
  /// failed, gone. Errors: 40001, 40003 (it may have been committed), 23505 ...
  virtual runtime::Task<SqlStatus> EndImplicit() = 0;
  /// What follows an error until ROLLBACK is refused with 25P02, where a transaction is open.
  virtual void Fail() = 0;
  /// Error: 25P02, the transaction has failed and the statement does not end it.
  virtual SqlStatus CheckRunnable(const Prepared& /*statement*/) { return {}; }

  enum class Transaction : char { kIdle = 'I', kOpen = 'T', kFailed = 'E' };
  virtual Transaction transaction() const = 0;

  /// Has what runs end with 57014. From anywhere on the reactor.
  virtual void Cancel() = 0;
  /// The same for a client that stays, so that a routine's handler may catch the error.
  virtual void RequestCancel() { Cancel(); }

  /// A setting's value as SHOW tells it, in the session's own words; empty: none of that name.
  virtual std::string Setting(std::string_view name) const = 0;
  /// As SET does. Errors: 42704, 22023, 55P02.
  virtual SqlStatus Set(std::string_view name, std::string value) = 0;
  /// What the client must be told and has not been: changed settings that are reported, notices,
  /// notifications.
  struct Told {
    std::vector<std::pair<std::string, std::string>> settings;
    struct Notice {
      std::string_view severity;  ///< "NOTICE", "WARNING", "INFO"
      SqlError what;
    };
    std::vector<Notice> notices;
    struct Notification {
      std::int32_t process;
      std::string channel;
      std::string payload;
    };
    /// Consecutive notifications of one channel, which all its listeners share.
    struct NotificationBatch {
      std::vector<Notification> all;
      runtime::Reservation memory;
    };
    using Notifications = std::vector<std::shared_ptr<const NotificationBatch>>;
    Notifications notifications;
    /// The session is over, and why: the last that its client hears.
    std::optional<SqlError> end{};
  };
  virtual Told TakeTold() = 0;
  /// Whether TakeTold would give an `end`.
  virtual bool has_ended() const { return false; }
  /// `told` is called whenever there is something to take though nobody has asked for anything.
  virtual void OnTold(std::function<void()> /*told*/) {}
  /// A statement that raises many notices awaits `send`, which takes them and waits for the client
  /// to read them. False: the client has gone.
  virtual void OnManyNotices(std::function<runtime::Task<bool>()> /*send*/) {}
  /// The client's, as of now; null: UTF-8. All texts of this interface are in UTF-8.
  virtual const Encoding* ClientEncoding() const { return nullptr; }

  // For replication connections (change_stream.h).

  /// Errors: 42501, 0A000.
  virtual SqlStatus CheckMayReplicate() const = 0;
  /// Requires: IsReplicationCommand. EndImplicit follows it, after its stream if it has one.
  virtual runtime::Task<SqlResult<ReplicationReply>> RunReplicationCommand(std::string text) = 0;

  // For the statistics views.

  enum class ClientWait : std::uint8_t { kNone, kRead, kWrite };
  /// Says what a statement that is under way waits for.
  virtual void WaitForClient(ClientWait /*wait*/) {}
  using NamedStatements = std::vector<std::pair<std::string, std::shared_ptr<const Prepared>>>;
  /// `list` gives the statements that the client has prepared through the protocol.
  virtual void OnListStatements(std::function<NamedStatements()> /*list*/) {}
  enum class Ending : std::uint8_t { kByClient, kConnectionLost, kFatalError };
  /// Says why it is about to be destroyed.
  virtual void SetEnding(Ending /*ending*/) {}
};

/// Who connects, and where to.
struct SessionStart {
  std::string user;
  std::string database;
  std::string client_address;
  std::int32_t process = 0;                                     ///< pg_backend_pid()
  std::vector<std::pair<std::string, std::string>> settings{};  ///< of the start-up message
  /// What its user may do, as of now; empty, or null: everything, for users are not asked for.
  std::function<const access::Rights*()> rights{};
  /// The connection's; nullopt: the session has an account of its own.
  std::optional<runtime::MemoryAccount> memory{};
  std::optional<std::int32_t> cancel_key{};  ///< the secret of a CancelRequest
  bool encrypted = false;
};
/// Errors: 3D000 (no such database), 28000, 53300, and those of its settings.
using NewSession = std::function<runtime::Task<SqlResult<std::unique_ptr<Session>>>(SessionStart)>;

}  // namespace coterie::sql
