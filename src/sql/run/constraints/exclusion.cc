#include "sql/run/constraints/exclusion.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include "base/knob.h"
#include "sql/bind/index_entry.h"
#include "sql/catalog/building.h"
#include "sql/catalog/definitions.h"
#include "sql/catalog/layout.h"
#include "sql/mutants.h"
#include "sql/run/constraints/exclusion_layout.h"
#include "sql/run/locking.h"
#include "sql/scoped_assign.h"
#include "sql/state/rights.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// A range takes up to 190 locks. A transaction that holds so many, or checks more entries at
/// once, locks whole groups.
constexpr Knob kExclusionCellLocksMax("sql.exclusion_locks", 20'000, 100);
constexpr Knob kEntriesWithCellLocksMax("sql.exclusion_locked_rows", 64);
/// Each has two parts in a ScanMany.
constexpr Knob kExclusionProbesAtOnce("sql.exclusion_probes", 250);
/// The first page has room for the entry itself and one that conflicts.
constexpr std::uint32_t kFirstExclusionPage = 2;
constexpr Knob kExclusionPageEntries("sql.exclusion_page", 500);

class ExclusionCheck {
 public:
  struct Violation {
    const ExclusionProbe* probe;
    ExclusionEntry other;
    bool unseen = false;  ///< it was committed after the transaction's snapshot
  };
  using Found = SqlResult<std::optional<Violation>>;

  /// `written`: the entries are in the index, or else about to be inserted. All outlive it.
  ExclusionCheck(Execution& x, const Table& table, const catalog::Index& index, bool written)
      : x_(x),
        table_(table),
        index_(index),
        layout_(table, index),
        written_(written),
        shared_(!table.is_temporary() && !x.work.HasBegun(index.storage())) {}

  SqlStatus Add(ExclusionEntry entry) {
    COT_ASSIGN(std::optional<ExclusionProbe> probe, layout_.ProbeOf(std::move(entry)));
    if (probe) probes_.push_back(std::move(*probe));
    return {};
  }

  Task<Found> Run() {
    if (probes_.empty()) co_return std::nullopt;
    // DO NOTHING needs the cells only if it is going to insert.
    if (shared_ && !written_ && x_.work.locks_rows()) {
      COT_CO_TRY(x_.work.BeginStatement());
      COT_CO_ASSIGN(std::optional<Violation> existing, co_await Search(&x_.work));
      if (existing) co_return existing;
    }
    if (shared_) COT_CO_TRY(co_await Lock());
    // A prepared transaction has given up its shared locks, so its entries are waited for.
    x_.work.PassPrepared(false);
    if (shared_) COT_CO_TRY(x_.work.BeginStatement());
    COT_CO_ASSIGN(std::optional<Violation> found, co_await Search(&x_.work));
    if (found || !shared_ || x_.work.isolation() == txn::Isolation::kReadCommitted ||
        COT_SQL_MUTANT(kExclusionInSnapshot)) {
      co_return found;
    }
    Work present(x_.session.database, txn::Isolation::kReadCommitted);
    present.watcher().session = &x_.session;
    x_.session.activity.works.PushBack(present);
    COT_CO_TRY(present.BeginStatement());
    present.PassPrepared(false);
    COT_CO_ASSIGN(found, co_await Search(&present));
    co_return found;
  }

  SqlError ErrorOf(const Violation& violation) const {
    SqlError error{.state = "23P01", .table = table_.name(), .constraint = index_.name()};
    error.schema = x_.session.catalog->SchemaName(table_.stored.schema());
    error.message =
        fmt::format("conflicting key value violates exclusion constraint \"{}\"", index_.name());
    const SqlResult<Row> other = layout_.ValuesOf(violation.other.value);
    error.detail = !other || !MayShowValues()
                       ? "Key conflicts with existing key."
                       : fmt::format("Key {} conflicts with existing key {}.",
                                     TextOfValues(violation.probe->values), TextOfValues(*other));
    return error;
  }

 private:
  Task<SqlStatus> Lock() {
    if (COT_SQL_MUTANT(kExclusionWithoutLocks)) co_return SqlStatus();
    const bool escalates = probes_.size() > kEntriesWithCellLocksMax.value() || !HasLocksToSpare();
    // Narrow ranges would otherwise starve a wide one.
    const ScopedAssign fair(x_.work.lock_policy().queue, txn::Lock::BEHIND_ALL);
    std::set<std::string> shared, exclusive;
    for (const ExclusionProbe& probe : probes_) {
      if (escalates || !probe.span || x_.work.Knows(probe.group, txn::LockMode::kExclusive)) {
        exclusive.insert(probe.group);
        continue;
      }
      const SpanLocks cells = LocksOfSpan(*probe.span);
      for (const PositionCell& cell : cells.shared)
        shared.insert(ExclusionLockKey(probe.group, cell));
      for (const PositionCell& cell : cells.exclusive)
        exclusive.insert(ExclusionLockKey(probe.group, cell));
    }
    for (const std::string& key : exclusive) shared.erase(key);
    std::vector<std::string> keys(shared.begin(), shared.end());
    if (!keys.empty()) COT_CO_TRY(co_await LockKeys(&x_, std::move(keys), txn::LockMode::kShared));
    keys.assign(exclusive.begin(), exclusive.end());
    COT_CO_TRY(co_await LockKeys(&x_, std::move(keys)));
    if (!escalates) co_return SqlStatus();
    // The lock of a written key is given up when that is flushed, so any number can be taken.
    for (const std::string& group : exclusive) COT_CO_TRY(x_.work.Remove(group));
    if (x_.work.IsFull()) COT_CO_TRY(co_await x_.work.Flush());
    co_return SqlStatus();
  }

  bool HasLocksToSpare() const {
    return x_.work.lock_count() < kExclusionCellLocksMax.value() && !x_.work.streams();
  }

  /// `reader`: the transaction itself, or one that sees only what is committed by now.
  Task<Found> Search(Work* reader) {
    std::vector<txn::ScanPart> parts;
    for (const ExclusionProbe& probe : probes_) AddParts(probe, &parts);
    COT_CO_ASSIGN(std::vector<txn::ScanPage> pages, co_await reader->ScanMany(std::move(parts)));
    auto page = pages.begin();
    for (const ExclusionProbe& probe : probes_) {
      txn::ScanPage before = probe.floor < probe.begin ? std::move(*page++) : txn::ScanPage();
      txn::ScanPage after = std::move(*page++);
      COT_CO_ASSIGN(std::optional<ExclusionEntry> other,
                    co_await SearchPages(reader, &probe, std::move(before), std::move(after)));
      if (!other) continue;
      COT_CO_ASSIGN(std::optional<Violation> found,
                    co_await Confirm(reader, &probe, std::move(*other)));
      if (found) co_return found;
    }
    co_return std::nullopt;
  }

  static void AddParts(const ExclusionProbe& probe, std::vector<txn::ScanPart>* parts) {
    if (probe.floor < probe.begin)
      parts->push_back({.begin = probe.floor, .end = probe.begin, .limit = 1, .reverse = true});
    parts->push_back({.begin = probe.begin, .end = probe.end, .limit = kFirstExclusionPage});
  }

  static Task<SqlResult<txn::ScanPage>> ReadPage(Work* reader, txn::ScanPart part) {
    std::vector<txn::ScanPart> parts;
    parts.push_back(std::move(part));
    COT_CO_ASSIGN(std::vector<txn::ScanPage> pages, co_await reader->ScanMany(std::move(parts)));
    co_return std::move(pages.front());
  }

  /// The first entry that conflicts. `before` and `after`: the first pages of the probe's parts.
  Task<SqlResult<std::optional<ExclusionEntry>>> SearchPages(Work* reader,
                                                             const ExclusionProbe* probe,
                                                             txn::ScanPage before,
                                                             txn::ScanPage after) {
    while (before.items.empty() && before.next > probe->floor) {
      txn::ScanPart part{
          .begin = probe->floor, .end = std::move(before.next), .limit = 1, .reverse = true};
      COT_CO_ASSIGN(before, co_await ReadPage(reader, std::move(part)));
    }
    if (!before.items.empty())
      after.items.insert(after.items.begin(), std::move(before.items.front()));
    for (;;) {
      if (x_.Count(1 + after.items.size())) COT_CO_TRY(co_await x_.Rest());
      for (const txn::Item& item : after.items) {
        COT_CO_ASSIGN(const bool conflicts, Conflicts(*probe, item.value()));
        if (!conflicts) continue;
        ExclusionEntry other{.key = item.key(), .value = item.value()};
        if (reader == &x_.work) co_return other;
        // The transaction does not see it. If its snapshot has it, it has removed it itself.
        Work past(x_.session.database, txn::Isolation::kSerializable, x_.work.at());
        COT_CO_ASSIGN(const bool removed, co_await IsThere(&past, &other));
        if (!removed) co_return other;
      }
      if (after.next.empty() || after.next >= probe->end) co_return std::nullopt;
      txn::ScanPart part{.begin = std::move(after.next),
                         .end = probe->end,
                         .limit = static_cast<std::uint32_t>(kExclusionPageEntries.value())};
      COT_CO_ASSIGN(after, co_await ReadPage(reader, std::move(part)));
    }
  }

  SqlResult<bool> Conflicts(const ExclusionProbe& probe, std::string_view value) const {
    COT_ASSIGN(const IndexEntry entry, DecodeEntry(value));
    if (written_ && entry.row_key == probe.row_key) return false;
    COT_ASSIGN(const Row values, layout_.ValuesOf(value));
    return layout_.Conflict(probe.values, values, x_.call);
  }

  static Task<SqlResult<bool>> IsThere(Work* reader, const ExclusionEntry* entry) {
    COT_CO_ASSIGN(const std::optional<std::string> value, co_await reader->Get(entry->key));
    co_return value == entry->value;
  }

  /// A conflict counts if both entries are still there when no other transaction is changing them.
  Task<Found> Confirm(Work* reader, const ExclusionProbe* probe, ExclusionEntry other) {
    if (written_) {
      COT_CO_ASSIGN(const bool there, co_await IsThere(&x_.work, &probe->entry));
      if (!there) co_return co_await CheckInsteadOfRemoved(reader, std::move(other));
    }
    while (reader == &x_.work && shared_ && HasLocksToSpare()) {
      std::vector<std::string> row(1,
                                   table_.prefix + std::string(DecodeEntry(other.value)->row_key));
      COT_CO_TRY(co_await LockAbsentKeys(&x_, std::move(row)));
      COT_CO_TRY(x_.work.BeginStatement());
      COT_CO_ASSIGN(const bool there, co_await IsThere(reader, &other));
      if (there) break;
      txn::ScanPage before{.items = {}, .next = probe->begin},
          after{.items = {}, .next = probe->begin};
      COT_CO_ASSIGN(std::optional<ExclusionEntry> next,
                    co_await SearchPages(reader, probe, std::move(before), std::move(after)));
      if (!next) co_return std::nullopt;
      other = std::move(*next);
    }
    co_return Violation{.probe = probe, .other = std::move(other), .unseen = reader != &x_.work};
  }

  /// While a removed entry was unchecked, it may have stood between `other` and an entry that a
  /// nested statement has checked.
  Task<Found> CheckInsteadOfRemoved(Work* reader, ExclusionEntry other) {
    if (reader != &x_.work) co_return std::nullopt;
    COT_CO_ASSIGN(std::optional<ExclusionProbe> probe, layout_.ProbeOf(std::move(other)));
    if (!probe) co_return std::nullopt;
    substitute_ = std::move(*probe);
    txn::ScanPage before, after{.items = {}, .next = substitute_.begin};
    COT_CO_ASSIGN(std::optional<ExclusionEntry> next,
                  co_await SearchPages(reader, &substitute_, std::move(before), std::move(after)));
    if (!next) co_return std::nullopt;
    co_return Violation{.probe = &substitute_, .other = std::move(*next)};
  }

  /// An expression may show any of the table's columns.
  bool MayShowValues() const {
    for (int i = 0; i < table_.stored.columns_size(); ++i) {
      const auto shows = [i](const catalog::IndexPart& part) {
        return part.column() == 0 || std::cmp_equal(part.column(), i + 1);
      };
      if (!table_.stored.columns(i).dropped() && std::ranges::any_of(index_.parts(), shows) &&
          !MayShowColumn(x_.session, table_, i))
        return false;
    }
    return std::ranges::none_of(index_.parts(), &catalog::IndexPart::has_sort_key);
  }

  /// "(room, during)=(1, [3,5))".
  std::string TextOfValues(const Row& values) const {
    std::vector<std::string> names, texts;
    for (std::size_t i = 0; i < values.size(); ++i) {
      names.push_back(PartOf(table_, index_.parts(static_cast<int>(i))));
      texts.push_back(ToText(layout_.TypeOfPart(i), values[i], x_.call.style));
    }
    return fmt::format("({})=({})", fmt::join(names, ", "), fmt::join(texts, ", "));
  }

  Execution& x_;
  const Table& table_;
  const catalog::Index& index_;
  const ExclusionLayout layout_;
  const bool written_;
  const bool shared_;  // other transactions can write to the index
  std::vector<ExclusionProbe> probes_;
  ExclusionProbe substitute_;
};

}  // namespace

Task<SqlStatus> CheckExclusion(Execution* execution, const Table* table,
                               const catalog::Index* index, Batch entries) {
  for (std::size_t at = 0; at < entries.size();) {
    ExclusionCheck check(*execution, *table, *index, /*written=*/true);
    for (const std::size_t end = std::min(entries.size(), at + kExclusionProbesAtOnce.value());
         at < end; ++at)
      COT_CO_TRY(check.Add({.key = entries[at][0].text(), .value = entries[at][1].text()}));
    COT_CO_ASSIGN(const std::optional<ExclusionCheck::Violation> found, co_await check.Run());
    if (found) co_return std::unexpected(check.ErrorOf(*found));
  }
  co_return SqlStatus();
}

Task<SqlResult<std::optional<std::string>>> FindExcludingRow(Execution* execution,
                                                             const Table* table,
                                                             const catalog::Index* index,
                                                             ExclusionEntry entry) {
  ExclusionCheck check(*execution, *table, *index, /*written=*/false);
  COT_CO_TRY(check.Add(std::move(entry)));
  COT_CO_ASSIGN(const std::optional<ExclusionCheck::Violation> found, co_await check.Run());
  if (!found) co_return std::nullopt;
  if (found->unseen)
    co_return Refuse("40001", "could not serialize access due to concurrent update");
  co_return std::string(DecodeEntry(found->other.value)->row_key);
}

}  // namespace coterie::sql
