#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "model/kv/command_options.h"
#include "model/kv/minitransaction.h"
#include "model/kv/redis_model.h"
#include "model/kv/table_upkeep.h"
#include "model/kv/test_support.h"

namespace coterie::kv::testing {

using Contents = std::map<std::string, std::string>;
/// nullopt: a deletion.
using Writes = std::map<std::string, std::optional<std::string>>;

/// `before`: marks the records that it lacks as absent; null: none.
inline std::string ItemsOf(const Writes& writes, const Contents* before = nullptr) {
  std::string items;
  for (const auto& [key, value] : writes) {
    AppendItem(items, {.key = key,
                       .absent = before != nullptr && !before->contains(key),
                       .fate = value ? MiniItem::kPut : MiniItem::kDeleted,
                       .value = value ? std::string_view(*value) : std::string_view()});
  }
  return items;
}

inline std::string StoredTxn(const etcdserverpb::TxnRequest& txn) {
  std::string command = EncodeTxn(txn.SerializeAsString());
  AppendOptions(command, {.pausable = true, .stored = true});
  return command;
}

/// The record view. An error shows as a record of its own.
inline Contents StoredContents(const Store& store) {
  Contents contents;
  const Status read = store.VisitRange(kAll, kAll, [&](auto key, auto value, Revision) {
    contents.emplace(key, value);
    return true;
  });
  if (!read) contents["<error>"] = read.error().message;
  return contents;
}

/// Does all that TendTable can do now.
inline void FinishTableWork(Store& store) {
  Result<TableWork> work = TableWork::kMore;
  while (work && *work == TableWork::kMore) work = TendTable(store, 100);
  EXPECT_TRUE(work);
}

inline RecordTotals TotalsOfContents(const Contents& contents) {
  RecordTotals totals;
  for (const auto& [key, value] : contents) {
    totals.Add(key, {.records = 1, .bytes = static_cast<std::int64_t>(key.size() + value.size())});
  }
  return totals;
}

inline std::size_t RecordsInSpace(const MapEngine& engine, char space) {
  return static_cast<std::size_t>(std::ranges::count_if(
      engine.content(), [space](const auto& record) { return record.first.front() == space; }));
}

}  // namespace coterie::kv::testing
