#include "sql/run/locking.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <optional>
#include <ranges>
#include <utility>

#include "sql/catalog/layout.h"
#include "sql/mutants.h"
#include "sql/plan/by_key.h"
#include "sql/run/large_rows.h"
#include "sql/run/open_plan.h"
#include "sql/run/scan/scan_counts.h"
#include "sql/run/step_cursors.h"
#include "sql/state/session_state.h"

namespace coterie::sql {

using runtime::Task;

SqlStatus ReadRow(const Table& table, std::string_view stored, std::span<Datum> out) {
  COT_ASSIGN(const std::size_t had, DecodeValues(table.types, stored, out));
  for (std::size_t i = had; i < out.size(); ++i) out[i] = table.missing[i];
  return {};
}

namespace {

class LockCursor final : public Cursor {
 public:
  LockCursor(const LockRows& plan, Execution& x, const Frame& frame)
      : plan_(plan), x_(x), frame_(frame), by_key_(FoundByKey(plan)) {
    if (by_key_ == nullptr || x.profile != nullptr) inner_ = OpenPlan(*plan.inner, x, frame);
  }

  Task<SqlResult<Batch>> Next(std::size_t want) override {
    if (ended_) co_return Batch();
    // Rows that were found before the transaction stopped locking still have to come.
    const bool locks = !plan_.words.empty() || at_ < found_.size() ||
                       (x_.work.locks_writes() && x_.locking_scan != plan_.inner.get());
    if (!locks || COT_SQL_MUTANT(kNoRowLocks)) co_return co_await Inner().Next(want);
    if (!std::exchange(begun_, true)) COT_CO_TRY(co_await LockKey());
    if (ended_) co_return std::move(found_);
    for (;;) {
      if (at_ == found_.size()) {
        COT_CO_ASSIGN(found_, co_await Inner().Next(want));
        at_ = 0;
        if (found_.empty()) co_return Batch();
      }
      const std::size_t end = std::min(found_.size(), at_ + want);
      Batch rows(std::make_move_iterator(found_.begin() + static_cast<std::ptrdiff_t>(at_)),
                 std::make_move_iterator(found_.begin() + static_cast<std::ptrdiff_t>(end)));
      at_ = end;
      for (const RowLockTarget& target : plan_.targets) {
        COT_CO_TRY(co_await Lock(&target, &rows));
      }
      if (!rows.empty()) co_return rows;
    }
  }

 private:
  Cursor& Inner() {
    if (inner_ == nullptr) inner_ = OpenPlan(*plan_.inner, x_, frame_);
    return *inner_;
  }

  /// Who knows the key locks that first, and has the row with it. Is there none, the key is locked.
  Task<SqlStatus> LockKey() {
    // Other parts of the statement must go on seeing the row as of their snapshot.
    const bool is_only_writer = !x_.snapshot.has_other_writers();
    const TableScan* const scan = x_.work.locks_writes() && is_only_writer ? by_key_ : nullptr;
    if (scan == nullptr) co_return SqlStatus();
    const std::optional<std::string> key = KeyFoundBy(*scan, x_, frame_);
    if (!key) co_return SqlStatus();
    std::vector<std::string> keys = {*key};
    if (plan_.targets.front().whole) keys.push_back(ReferenceKey(*key));
    COT_CO_ASSIGN(Work::Held held,
                  co_await LockKeys(&x_, std::move(keys), plan_.targets.front().mode));
    const std::optional<std::string>& stored = held[*key];
    if (!stored) NoteMissing(*scan->table);
    co_return TakeLockedRow(*key, stored);
  }

  /// A write by key needs no scan: the lock has returned the row that it is to change.
  SqlStatus TakeLockedRow(std::string_view key, const std::optional<std::string>& stored) {
    const RowLockTarget& target = plan_.targets.front();
    if (!stored || IsLargeRow(*stored) || inner_ != nullptr || !plan_.words.empty() ||
        target.tree != nullptr || x_.snapshot.has_later_writes()) {
      return {};
    }
    Row row = *frame_.row;
    COT_TRY(ReadRow(*target.table, *stored,
                    std::span(row).subspan(static_cast<std::size_t>(target.places.first),
                                           static_cast<std::size_t>(target.places.count))));
    row[static_cast<std::size_t>(target.key_place)] =
        Datum::Text(key.substr(target.table->prefix.size()));
    CountScan(x_.session, *by_key_, /*scans=*/1, /*records=*/1);
    found_.push_back(std::move(row));
    ended_ = true;
    return {};
  }

  /// The row may have moved with its table instead of being deleted. The commit finds that out.
  void NoteMissing(const Table& table) {
    x_.work.NoteWriting(table.oid(), x_.session.catalog);
    x_.work.Trust();
  }

  /// Null: the target has no descendants.
  static const TableTree::Member* MemberOf(const RowLockTarget& target, const Row& row) {
    if (target.tree == nullptr) return nullptr;
    return &target.tree->MemberOf(row[static_cast<std::size_t>(target.key_place) + 1]);
  }
  static const Table& TableOf(const RowLockTarget& target, const Row& row) {
    const TableTree::Member* const member = MemberOf(target, row);
    return member == nullptr ? *target.table : *member->table;
  }
  static std::string KeyOf(const RowLockTarget& target, const Row& row) {
    return TableOf(target, row).prefix +
           std::string(row[static_cast<std::size_t>(target.key_place)].text());
  }

  Task<SqlStatus> Lock(const RowLockTarget* target, Batch* rows) {
    std::vector<std::string> keys;
    for (const Row& row : *rows) {
      keys.push_back(KeyOf(*target, row));
      if (target->whole) keys.push_back(ReferenceKey(keys.back()));
    }
    auto held = co_await LockKeys(&x_, std::move(keys), target->mode, target->if_locked);
    if (!held && held.error().state == "55P03" && target->if_locked == txn::IfLocked::kFail) {
      held.error().message =
          fmt::format("could not obtain lock on row in relation \"{}\"", target->table->name());
    }
    if (!held) co_return std::unexpected(std::move(held.error()));
    if (!plan_.words.empty() && target->mode <= txn::LockMode::kShared) x_.work.NoteShared();
    Batch kept;
    for (Row& row : *rows) {
      const std::string key = KeyOf(*target, row);
      const auto now = held->find(key);
      if (now == held->end() || (target->whole && !held->contains(ReferenceKey(key)))) continue;
      if (x_.snapshot.has_later_writes()) {
        COT_CO_ASSIGN(const Work::Writer writer, co_await x_.work.WriterOf(key, &x_.snapshot));
        // FOR UPDATE skips a row that its own transaction has changed since. A write decides
        // itself.
        if (writer != Work::Writer::kNone && plan_.words.empty()) kept.push_back(std::move(row));
        if (writer != Work::Writer::kNone) continue;
      }
      if (!now->second) {
        NoteMissing(TableOf(*target, row));
        continue;
      }
      COT_CO_ASSIGN(const bool holds, co_await Holds(target, &*now->second, &row));
      if (holds) kept.push_back(std::move(row));
    }
    *rows = std::move(kept);
    co_return SqlStatus();
  }

  /// Who needs no more than the row's key sees the row as it was found, while that is its key
  /// still.
  static SqlResult<bool> KeepsKey(const Table& table, std::span<const Datum> found,
                                  std::string_view now) {
    Row row(found.size());
    COT_TRY(ReadRow(table, now, row));
    for (const catalog::Index& index : table.stored.indexes()) {
      if (!index.unique()) continue;
      for (const catalog::IndexPart& part : index.parts()) {
        if (part.column() == 0) continue;
        const std::size_t at = part.column() - 1;
        std::string was, is;
        AppendKey(table.types[at], found[at], false, was);
        AppendKey(table.types[at], row[at], false, is);
        if (was != is) return false;
      }
    }
    return true;
  }

  /// Whether the row is wanted as it is now.
  Task<SqlResult<bool>> Holds(const RowLockTarget* target, const std::string* now, Row* row) {
    const std::span<Datum> own =
        std::span(*row).subspan(static_cast<std::size_t>(target->places.first),
                                static_cast<std::size_t>(target->places.count));
    const TableTree::Member* const member = MemberOf(*target, *row);
    if (member != nullptr && !member->columns.is_identity())
      co_return co_await HoldsInMember(target, *now, own, row);
    if (IsLargeRow(*now)) co_return co_await HoldsLarge(target, *now, own, row);
    if (EncodeValues(target->table->types, own) == *now || COT_SQL_MUTANT(kNoSecondLook))
      co_return true;
    if (target->mode == txn::LockMode::kKeyShare) {
      COT_CO_ASSIGN(const bool same, KeepsKey(TableOf(*target, *row), own, *now));
      if (same) co_return true;
    }
    COT_CO_TRY(ReadRow(TableOf(*target, *row), *now, own));
    co_return co_await Passes(row);
  }

  Task<SqlResult<bool>> HoldsLarge(const RowLockTarget* target, std::string now,
                                   std::span<Datum> own, Row* row) {
    const std::span<const Oid> types = target->table->types;
    Row newest(own.size());
    COT_CO_ASSIGN(const bool exists, co_await LoadLargeRow(&x_, &now, newest.size()));
    if (!exists) co_return false;
    COT_CO_TRY(ReadRow(TableOf(*target, *row), std::exchange(now, {}), newest));
    const auto same = [&](std::size_t i) {
      if (own[i].is_text() && newest[i].is_text()) return own[i].text() == newest[i].text();
      return EncodeValues(types.subspan(i, 1), own.subspan(i, 1)) ==
             EncodeValues(types.subspan(i, 1), {&newest[i], 1});
    };
    if (std::ranges::all_of(std::views::iota(std::size_t{0}, newest.size()), same)) co_return true;
    std::ranges::move(newest, own.begin());
    co_return co_await Passes(row);
  }

  Task<SqlResult<bool>> HoldsInMember(const RowLockTarget* target, std::string now,
                                      std::span<Datum> own, Row* row) {
    const TableTree::Member* const member = MemberOf(*target, *row);
    COT_CO_ASSIGN(const bool exists, co_await LoadLargeRow(&x_, &now));
    if (!exists) co_return false;
    Row stored(member->table->types.size());
    COT_CO_TRY(ReadRow(*member->table, now, stored));
    Row newest = member->columns.ToAncestor(std::move(stored));
    const std::vector<Oid>& types = target->table->types;
    if (EncodeValues(types, own) == EncodeValues(types, newest)) co_return true;
    std::ranges::move(newest, own.begin());
    co_return co_await Passes(row);
  }

  Task<SqlResult<bool>> Passes(const Row* row) {
    Batch one = {*row};
    COT_CO_TRY(co_await x_.Filter(&plan_.condition, frame_.outer, &one));
    co_return !one.empty();
  }

  const LockRows& plan_;
  Execution& x_;
  const Frame frame_;
  const TableScan* const by_key_;  // null unless FoundByKey
  std::unique_ptr<Cursor> inner_;  // null as long as TakeLockedRow may make it needless
  bool begun_ = false;
  bool ended_ = false;  // by TakeLockedRow
  Batch found_;
  std::size_t at_ = 0;  // the first of them that is not locked yet
};

}  // namespace

std::unique_ptr<Cursor> OpenStep(const LockRows& plan, Execution& x, const Frame& frame) {
  return std::make_unique<LockCursor>(plan, x, frame);
}

}  // namespace coterie::sql
