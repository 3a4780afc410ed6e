#include "sql/run/write/inverted_writer.h"

#include <algorithm>
#include <utility>

#include "sql/catalog/inverted_layout.h"
#include "sql/catalog/layout.h"
#include "sql/mutants.h"
#include "sql/run/spill/sorter.h"
#include "sql/run/write/removed_entries.h"
#include "sql/state/offloader.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"

namespace coterie::sql {

using runtime::Task;

namespace {

using SortedKeys = std::vector<std::string>;

/// Finding and sorting the keys of a larger value takes milliseconds.
constexpr Knob kInlineKeyedBytes("sql.inline_keyed_bytes", 32U << 10, 64);

SqlResult<SortedKeys> ExtractSortedKeys(const KeyScheme& scheme, Oid type, const Datum& value) {
  SortedKeys keys;
  COT_TRY(scheme.add_keys(value, RepresentationOf(type), keys));
  for (std::string& key : keys) key = ShortenedKey(std::move(key));
  std::ranges::sort(keys);
  keys.erase(std::ranges::unique(keys).begin(), keys.end());
  return keys;
}

bool AreStoredAlike(Oid type, const Datum& a, const Datum& b) {
  if (a.is_null() || b.is_null()) return a.is_null() == b.is_null();
  if (a.is_text() && b.is_text()) return a.text() == b.text();
  if (a.is_array() && b.is_array() && &a.array() == &b.array()) return true;
  return EncodeValues({&type, 1}, {&a, 1}) == EncodeValues({&type, 1}, {&b, 1});
}

/// Brings one inverted index up to date with one row.
class InvertedChange {
 public:
  InvertedChange(Execution& x, const Table& table, const TableRules::Entry& rule, IndexedRow before,
                 IndexedRow after, Sorter* added, RemovedEntries* removed)
      : x_(x),
        table_(table),
        rule_(rule),
        before_(before),
        after_(after),
        added_(added),
        removed_(removed) {}

  Task<SqlStatus> Run() {
    if (!rule_.predicate.empty()) {
      COT_CO_TRY(co_await DropUnlessIndexed(&before_));
      COT_CO_TRY(co_await DropUnlessIndexed(&after_));
    }
    const bool stays = before_.row != nullptr && after_.row != nullptr &&
                       (before_.key == after_.key || COT_SQL_MUTANT(kEntriesStayBehind));
    for (std::size_t part = 0; part < rule_.parts.size(); ++part) {
      if (stays && HasSameInputs(*rule_.parts[part])) continue;
      Memory memory(x_);
      COT_CO_ASSIGN(SortedKeys removed, co_await KeysOf(before_.row, part, &memory));
      COT_CO_ASSIGN(SortedKeys added, co_await KeysOf(after_.row, part, &memory));
      if (stays) DropCommonKeys(&removed, &added);
      if (!removed.empty()) COT_CO_TRY(co_await Write(part, &removed, before_.key, Datum()));
      if (added.empty()) continue;
      COT_CO_TRY(co_await Write(part, &added, after_.key, Datum(EncodeEntry(after_.key, ""))));
    }
    co_return SqlStatus();
  }

 private:
  Task<SqlStatus> DropUnlessIndexed(IndexedRow* version) {
    if (version->row == nullptr) co_return SqlStatus();
    Row holds;
    COT_CO_TRY(co_await x_.Compute(&rule_.predicate, Frame{.row = version->row}, &holds));
    if (holds[0].is_null() || !holds[0].boolean()) version->row = nullptr;
    co_return SqlStatus();
  }

  bool HasSameInputs(const Expr& part) const {
    bool same = true;
    ForEachPlace(part, [&](Place place) {
      const auto at = static_cast<std::size_t>(place.slot);
      same = same && at < table_.types.size() &&
             AreStoredAlike(table_.types[at], (*before_.row)[at], (*after_.row)[at]);
    });
    return same;
  }

  Task<SqlResult<SortedKeys>> KeysOf(const Row* row, std::size_t part, Memory* memory) {
    const KeyScheme* const scheme = KeySchemeOf(rule_.index->parts(static_cast<int>(part)));
    if (row == nullptr || scheme == nullptr) co_return SortedKeys();
    const std::vector<ExprPtr> only = {rule_.parts[part]};
    Row value;
    if (!x_.TryInTurn(only, Frame{.row = row}, &value))
      COT_CO_TRY(co_await x_.Compute(&only, Frame{.row = row}, &value));
    COT_CO_ASSIGN(SortedKeys keys,
                  co_await KeysOfValue(&x_, scheme, only[0]->type, std::move(value[0])));
    std::size_t bytes = 0;
    for (const std::string& key : keys) bytes += sizeof(std::string) + key.size();
    COT_CO_TRY(memory->Take(bytes));
    co_return keys;
  }

  static void DropCommonKeys(SortedKeys* a, SortedKeys* b) {
    SortedKeys only_a, only_b;
    auto left = a->begin(), right = b->begin();
    while (left != a->end() || right != b->end()) {
      const int sign = left == a->end() ? 1 : right == b->end() ? -1 : left->compare(*right);
      if (sign < 0) only_a.push_back(std::move(*left));
      if (sign > 0) only_b.push_back(std::move(*right));
      if (sign <= 0) ++left;
      if (sign >= 0) ++right;
    }
    *a = std::move(only_a);
    *b = std::move(only_b);
  }

  /// `value` NULL removes the entries.
  Task<SqlStatus> Write(std::size_t part, const SortedKeys* keys, std::string_view row_key,
                        Datum value) {
    for (const std::string& key : *keys) {
      std::string entry = PostingPrefix(*rule_.index, static_cast<char>(part) + key);
      entry += row_key;
      if (value.is_null() && removed_ != nullptr) {
        removed_->Add(entry);
        if (removed_->is_unsettled()) COT_CO_TRY(co_await removed_->Settle());
      } else if (!value.is_null() && added_ != nullptr) {
        COT_CO_TRY(added_->Add({Datum(std::move(entry)), value}));
      } else {
        COT_CO_TRY(value.is_null() ? x_.work.Remove(std::move(entry))
                                   : x_.work.Put(std::move(entry), value.text()));
        if (x_.work.IsFull()) COT_CO_TRY(co_await x_.work.Flush());
      }
      if (!x_.Count(1)) continue;
      if (added_ != nullptr) COT_CO_TRY(co_await added_->Write());
      COT_CO_TRY(co_await x_.Rest());
    }
    co_return SqlStatus();
  }

  Execution& x_;
  const Table& table_;
  const TableRules::Entry& rule_;
  IndexedRow before_;
  IndexedRow after_;
  Sorter* const added_;
  RemovedEntries* const removed_;
};

}  // namespace

Task<SqlResult<SortedKeys>> KeysOfValue(Execution* execution, const KeyScheme* scheme, Oid type,
                                        Datum value) {
  if (value.is_null() && scheme != &kScalarKeys) co_return SortedKeys();
  if (BytesOf(value) <= kInlineKeyedBytes.value())
    co_return ExtractSortedKeys(*scheme, type, value);
  auto extract = [scheme, type, value] { return ExtractSortedKeys(*scheme, type, value); };
  co_return co_await execution->session.database.offloader->Run(std::move(extract));
}

Task<SqlStatus> WriteInvertedEntries(Execution* execution, const TableRules* rules,
                                     IndexedRow before, IndexedRow after, Sorter* added,
                                     RemovedEntries* removed) {
  for (const TableRules::Entry& rule : rules->entries) {
    if (!IsInverted(*rule.index)) continue;
    InvertedChange change(*execution, *rules->table, rule, before, after, added, removed);
    COT_CO_TRY(co_await change.Run());
  }
  co_return SqlStatus();
}

}  // namespace coterie::sql
