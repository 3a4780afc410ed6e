#include "sql/run/write/inverted_writer.h"

#include <algorithm>
#include <utility>

#include "sql/catalog/building.h"
#include "sql/catalog/inverted_layout.h"
#include "sql/catalog/layout.h"
#include "sql/catalog/vector_layout.h"
#include "sql/mutants.h"
#include "sql/run/spill/sorter.h"
#include "sql/run/write/sorted_entries.h"
#include "sql/state/offloader.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"
#include "sql/types/vectors/vector_codes.h"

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

/// Brings one index's inverted entries and value record up to date with one row.
class InvertedChange {
 public:
  InvertedChange(Execution& x, const Table& table, const TableRules::Entry& rule, IndexedRow before,
                 IndexedRow after, Sorter* added, SortedEntries* removed)
      : x_(x),
        table_(table),
        rule_(rule),
        before_(before),
        after_(after),
        added_(added),
        removed_(removed) {}

  Task<SqlStatus> Run() {
    const bool records = rule_.index->records_values();
    if (records) {
      if (!(before_.row != nullptr ? before_ : after_).records->contains(rule_.index))
        co_return SqlStatus();
      COT_CO_TRY(co_await WriteRecord());
      if (!IsInverted(*rule_.index)) co_return SqlStatus();
      for (IndexedRow* const version : {&before_, &after_}) {
        if (version->row != nullptr && !RecordOf(*version).values) version->row = nullptr;
      }
    } else if (!rule_.predicate.empty()) {
      COT_CO_TRY(co_await DropUnlessIndexed(&before_));
      COT_CO_TRY(co_await DropUnlessIndexed(&after_));
    }
    const bool stays = before_.row != nullptr && after_.row != nullptr &&
                       (before_.key == after_.key || COT_SQL_MUTANT(kEntriesStayBehind));
    for (std::size_t part = 0; part < rule_.parts.size(); ++part) {
      if (stays && !records &&
          HaveSameInputs(table_, *rule_.parts[part], *before_.row, *after_.row))
        continue;
      if (MetricOfIndex(*rule_.index)) co_return co_await WritePending(stays);
      Memory memory(x_);
      COT_CO_ASSIGN(SortedKeys removed, co_await KeysOf(&before_, part, &memory));
      COT_CO_ASSIGN(SortedKeys added, co_await KeysOf(&after_, part, &memory));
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

  const ValueRecord& RecordOf(const IndexedRow& version) const {
    return version.records->at(rule_.index);
  }

  /// An absent record is removed too, so that the write conflicts with an index build that has
  /// added one since it was read.
  Task<SqlStatus> WriteRecord() {
    std::vector<IndexPair> chunks;
    if (after_.row != nullptr && RecordOf(after_).values)
      chunks = EncodeValueRecord(rule_, after_.key, *RecordOf(after_).values);
    const std::size_t old_chunks = before_.row == nullptr ? 0 : RecordOf(before_).chunks;
    for (std::size_t i = before_.key == after_.key ? chunks.size() : 0; i < old_chunks; ++i) {
      COT_CO_TRY(WriteKey(ValueRecordKey(*rule_.index, before_.key, i), Datum()));
      if (MustPause()) COT_CO_TRY(co_await Pause());
    }
    for (IndexPair& chunk : chunks) {
      x_.Spend(chunk.value.size());
      COT_CO_TRY(WriteKey(std::move(chunk.key), Datum(std::move(chunk.value))));
      if (MustPause()) COT_CO_TRY(co_await Pause());
    }
    co_return SqlStatus();
  }

  /// Of a vector index. `stays`: both versions are indexed, under one key.
  Task<SqlStatus> WritePending(bool stays) {
    std::array<Datum, 2> values;
    const std::array versions{&before_, &after_};
    for (std::size_t i = 0; i < versions.size(); ++i) {
      if (versions[i]->row == nullptr) continue;
      COT_CO_ASSIGN(values[i], co_await ValueOf(versions[i], 0));
    }
    if (stays && values[0].is_text() && values[1].is_text() && values[0].text() == values[1].text())
      co_return SqlStatus();
    for (std::size_t i = 0; i < versions.size(); ++i) {
      // During a build the entry may not exist yet, and its removal would cancel a later addition.
      // An outdated entry only costs a lookup.
      if (versions[i]->row == nullptr || (i == 0 && IsBuilding(*rule_.index))) continue;
      IndexPair record = PendingRecordOf(x_, rule_, values[i], versions[i]->key, /*adds=*/i == 1);
      COT_CO_TRY(WriteKey(std::move(record.key), Datum(std::move(record.value))));
    }
    if (MustPause()) COT_CO_TRY(co_await Pause());
    co_return SqlStatus();
  }

  Task<SqlResult<Datum>> ValueOf(const IndexedRow* version, std::size_t part) {
    const Row* const row = version->row;
    const std::vector<ExprPtr> only = {rule_.parts[part]};
    Row value;
    if (rule_.index->records_values()) {
      value.push_back((*RecordOf(*version).values)[part]);
    } else if (!x_.TryInTurn(only, Frame{.row = row}, &value)) {
      COT_CO_TRY(co_await x_.Compute(&only, Frame{.row = row}, &value));
    }
    co_return std::move(value[0]);
  }

  Task<SqlResult<SortedKeys>> KeysOf(const IndexedRow* version, std::size_t part, Memory* memory) {
    const KeyScheme* const scheme = KeySchemeOf(rule_.index->parts(static_cast<int>(part)));
    if (version->row == nullptr || scheme == nullptr) co_return SortedKeys();
    COT_CO_ASSIGN(Datum value, co_await ValueOf(version, part));
    COT_CO_ASSIGN(SortedKeys keys,
                  co_await KeysOfValue(&x_, scheme, rule_.parts[part]->type, std::move(value)));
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
      COT_CO_TRY(WriteKey(std::move(entry), value));
      if (MustPause()) COT_CO_TRY(co_await Pause());
    }
    co_return SqlStatus();
  }

  SqlStatus WriteKey(std::string key, const Datum& value) {
    if (!value.is_null()) {
      return added_ != nullptr ? added_->Add({Datum(std::move(key)), value})
                               : x_.work.Put(std::move(key), value.text());
    }
    if (removed_ == nullptr) return x_.work.Remove(std::move(key));
    removed_->Remove(key);
    return {};
  }

  bool MustPause() {
    return x_.Count(1) || x_.work.IsFull() || (removed_ != nullptr && removed_->is_unsettled());
  }

  Task<SqlStatus> Pause() {
    if (removed_ != nullptr && removed_->is_unsettled()) COT_CO_TRY(co_await removed_->Settle());
    if (x_.work.IsFull()) COT_CO_TRY(co_await x_.work.Flush());
    if (!x_.Count(0)) co_return SqlStatus();
    if (added_ != nullptr) COT_CO_TRY(co_await added_->Write());
    co_return co_await x_.Rest();
  }

  Execution& x_;
  const Table& table_;
  const TableRules::Entry& rule_;
  IndexedRow before_;
  IndexedRow after_;
  Sorter* const added_;
  SortedEntries* const removed_;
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

IndexPair PendingRecordOf(Execution& x, const TableRules::Entry& rule, const Datum& value,
                          std::string_view row_key, bool adds) {
  const VectorMetric metric = MetricOfIndex(*rule.index).value_or(VectorMetric::kL2);
  const std::string code = EncodeVectorCode(IndexedElementsOf(metric, rule.parts[0]->type, value));
  x.Spend(code.size());
  x.work.vector_storages.insert(rule.index->storage());
  auto [key, stored] = EncodePending(VectorKeys(rule.index->storage()), row_key, code, adds,
                                     x.world.random().Next());
  return {.key = std::move(key), .value = std::move(stored)};
}

Task<SqlStatus> WriteInvertedEntries(Execution* execution, const TableRules* rules,
                                     IndexedRow before, IndexedRow after, Sorter* added,
                                     SortedEntries* removed) {
  for (const TableRules::Entry& rule : rules->entries) {
    if (!IsInverted(*rule.index) && !rule.index->records_values()) continue;
    InvertedChange change(*execution, *rules->table, rule, before, after, added, removed);
    COT_CO_TRY(co_await change.Run());
  }
  co_return SqlStatus();
}

}  // namespace coterie::sql
