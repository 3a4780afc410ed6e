#include "sql/views/live.h"

#include <map>
#include <utility>

#include "service/views/rows.h"
#include "sql/views/define.h"
#include "sql/views/folding.h"

namespace coterie::sql {

using runtime::Task;

namespace {

constexpr std::size_t kKeysMax = 200'000;
constexpr std::size_t kLiveKeyBytes = 400;  // an estimate, with its group
constexpr std::size_t kChangesOfTurn = 200;

/// Groups that are wanted only once.
class GroupsInMemory final : public GroupStore {
 public:
  explicit GroupsInMemory(ViewQuery& query) : query_(query) {}

  Task<Result<Values>> GetMany(std::vector<std::string> keys) override {
    co_await query_.Rest();
    co_return Values(keys.size());  // each is asked for before it is written
  }
  Task<Result<std::vector<txn::ScanPage>>> ScanMany(std::vector<txn::ScanPart> parts) override {
    std::vector<txn::ScanPage> pages;
    for (const txn::ScanPart& part : parts) {
      std::vector<txn::Item>& items = pages.emplace_back().items;
      for (auto at = kept_.lower_bound(part.begin); at != kept_.end() && at->first < part.end;
           ++at) {
        items.emplace_back().set_key(at->first);
        items.back().set_value(at->second);
        if (items.size() == part.limit) break;
      }
    }
    co_return pages;
  }
  Status Put(std::string key, std::string value) override {
    kept_[std::move(key)] = std::move(value);
    return Ok();
  }
  Status Remove(std::string key) override {
    kept_.erase(key);
    return Ok();
  }

 private:
  ViewQuery& query_;
  std::map<std::string, std::string> kept_;
};

/// Of events: the only stream that the row is made from; "": any may have a part in it.
std::string StreamOf(const ViewSelect& select, const std::string& key) {
  const bool by_stream = select.keys.size() == 1 && select.keys[0]->kind == Expr::Kind::kSlot &&
                         select.keys[0]->place.slot == 0;
  return by_stream && !key.contains('\\') ? key : std::string();  // see KeyText
}

/// `only`: the key of the rows that count; null: all do.
Task<Status> FoldAll(runtime::World* world, RowSource* rows, const std::string* only,
                     Folding* folding, runtime::Reservation* memory, Instant deadline) {
  for (bool more = true; more;) {
    if (world->Now() >= deadline) {
      co_return Fail(ErrorCode::kTimedOut, "There is too much to be folded for one answer.");
    }
    COT_CO_ASSIGN(const RowPage page, co_await rows->Next(world->Now()));
    for (std::size_t i = 0; i < page.changes.size(); ++i) {
      if (i % kChangesOfTurn == 0) co_await runtime::Yield(world->executor());
      if (only == nullptr || page.changes[i].key == *only) (void)folding->Add(page.changes[i]);
    }
    if (folding->keys() > kKeysMax) {
      co_return Fail(ErrorCode::kTooLarge, "A live view's result may have at most " +
                                               std::to_string(kKeysMax) + " groups.");
    }
    const std::size_t bytes = folding->keys() * kLiveKeyBytes;
    if (bytes > memory->bytes())
      COT_CO_TRY(co_await memory->Grow(bytes - memory->bytes(), deadline));
    more = page.more;
  }
  co_return Ok();
}

}  // namespace

Task<Result<std::optional<std::string>>> ComputeRow(node::ViewHost host,
                                                    view::Definition definition, std::string key,
                                                    Instant deadline) {
  if (definition.has_joined()) {
    co_return Fail(ErrorCode::kUnimplemented, "A join is not computed for who asks: ask SQL.");
  }
  COT_CO_ASSIGN(definition, co_await RedefineView(host, std::move(definition)));
  const auto query = ViewQuery::Open(*host.world, *host.directory->ranges(), definition);
  if (!query) co_return Fail(ErrorCode::kCorruptState, query.error().message);
  const ViewSelect& select = (*query)->select();
  const Extents unknown;
  runtime::Reservation memory(*host.world, runtime::MemoryConsumer::kSql);
  Folding folding(**query, IsAppendOnly(definition), unknown);
  for (int i = 0; i < definition.from_size(); ++i) {
    COT_CO_ASSIGN(const auto rows, OpenNewestRows(host, definition, i, StreamOf(select, key)));
    const std::string* const only = select.grouped ? nullptr : &key;
    COT_CO_TRY(co_await FoldAll(host.world, rows.get(), only, &folding, &memory, deadline));
  }
  GroupsInMemory groups(**query);
  COT_CO_TRY(co_await folding.Write(&groups, ""));
  const std::string place = node::view_rows::PlaceOfKey(std::move(key));
  for (const auto& [group, row] : folding.rows()) {
    if (row.place == place) co_return folding.JsonOf(row);
  }
  co_return std::nullopt;
}

/// One more of `count` while it lives: a read ends with its connection, too.
class LiveReads::Counted {
 public:
  Counted(std::size_t& count, runtime::Notification* ended) : count_(++count), ended_(ended) {}
  Counted(const Counted&) = delete;
  ~Counted() {
    --count_;
    if (ended_ != nullptr) ended_->NotifyAll();
  }

 private:
  std::size_t& count_;
  runtime::Notification* const ended_;
};

LiveReads::Read LiveReads::InTurn(Read read, Instant deadline) {
  while (running_ == kRunningMax) {
    const bool may_wait = waiting_ < kWaitingMax;
    const Counted waits(waiting_, nullptr);
    if (!may_wait || !co_await ended_.WaitUntil(deadline)) {
      co_return Fail(ErrorCode::kOverloaded, "Too many rows of views are being computed.");
    }
  }
  const Counted runs(running_, &ended_);
  auto row = co_await std::move(read);
  co_return row;
}

}  // namespace coterie::sql
