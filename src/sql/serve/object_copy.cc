#include "sql/serve/object_copy.h"

#include <fmt/format.h>

#include <utility>

#include "sql/external/object_export.h"
#include "sql/external/object_rows.h"
#include "sql/serve/portal.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// Does for the statement's own portal what a client does for STDIN and STDOUT.
class ObjectCopyPortal final : public Portal {
 public:
  ObjectCopyPortal(SqlSession& session, StatementPtr statement)
      : session_(session), statement_(std::move(statement)), copy_(session, statement_, {}) {}

  Task<SqlResult<Rows>> Fetch(std::size_t /*limit*/) override {
    if (!tag_.empty()) co_return Rows{.done = true, .tag = tag_};
    COT_CO_TRY(copy_.CheckAllowed());
    COT_CO_TRY(copy_.CountCopied(0));  // starts its time, and shows its progress
    Task<SqlResult<std::string>> copying = statement_->copy->from_client ? Import() : Export();
    COT_CO_ASSIGN(tag_, co_await std::move(copying));
    co_return Rows{.done = true, .tag = tag_};
  }
  const std::vector<Column>& columns() const override { return copy_.columns(); }
  bool is_gone() const override { return copy_.is_gone(); }
  Task<SqlStatus> Take(std::vector<Row> /*rows*/) override {
    co_return std::unexpected(InternalError("a COPY with an object takes no rows"));
  }

 private:
  Task<SqlResult<std::string>> Export() {
    // Rows that the query deletes or consumes must not be gone before they are stored.
    session_.CommitLater();
    return ExportRows(&session_.state(), &copy_, statement_->copy_object);
  }

  Task<SqlResult<std::string>> Import() {
    SessionState& state = session_.state();
    COT_CO_ASSIGN(const auto objects, co_await FindObjects(&state, statement_->copy_object));
    const std::shared_ptr<const Context> context = state.MakeContext();
    for (const ObjectList::Entry& entry : objects->entries) {
      ObjectRows rows(state, context->call, {.bucket = objects->bucket, .key = entry.key},
                      entry.version, {.order = *statement_->copy, .is_copy = true});
      COT_CO_TRY(co_await Insert(&rows));
    }
    COT_CO_ASSIGN(Rows done, co_await copy_.Fetch(0));
    co_return std::move(done.tag);
  }

  Task<SqlStatus> Insert(ObjectRows* rows) {
    static constexpr Knob kRowsAtOnce("sql.object_copy_rows", 1000);
    for (;;) {
      COT_CO_ASSIGN(ObjectRows::Page page, co_await rows->Next(kRowsAtOnce.value()));
      COT_CO_TRY(copy_.CountCopied(page.bytes_read));
      if (page.rows.empty()) co_return SqlStatus();
      SqlStatus taken = co_await copy_.Take(std::move(page.rows));
      if (taken) continue;
      taken.error().AddContext(fmt::format("{}, while lines {} to {} were inserted",
                                           rows->url().ToString(), page.lines.front(),
                                           page.lines.back()));
      co_return taken;
    }
  }

  SqlSession& session_;
  const StatementPtr statement_;
  StatementPortal copy_;
  std::string tag_;  // "": it has not run
};

}  // namespace

std::unique_ptr<Portal> NewObjectCopyPortal(SqlSession& session, StatementPtr statement) {
  return std::make_unique<ObjectCopyPortal>(session, std::move(statement));
}

}  // namespace coterie::sql
