#pragma once

#include <cstddef>
#include <optional>
#include <string_view>

#include "base/status.h"
#include "model/kv/resident_table.h"

// Reads of the Redis model that the resident table answers. None of them evicts.
namespace coterie::kv {

struct StoreState;

/// Finds a record, or reads it from the engine. Null: it is absent at `revision`.
Result<ResidentRecord*> FindRecord(StoreState& state, std::string_view key, Revision revision,
                                   bool with_value);
/// The same at the store's revision and with its value, but never null. An absent record is to be
/// changed or given to ResidentTable::Release.
Result<ResidentRecord*> LoadRecord(StoreState& state, std::string_view key);
/// The version of `key` at `revision`, which is null if it never had one. nullopt: it is an old
/// one, which only IterateVersions shows.
Result<std::optional<const ResidentVersion*>> FindVersion(StoreState& state, std::string_view key,
                                                          Revision revision, bool with_value);

/// Calls `visit` for the records of ResidentTable::live in [begin, end) until it returns false.
/// An empty `end` is no bound.
template <class Visit>
void VisitLive(const ResidentTable& table, std::string_view begin, std::string_view end,
               const Visit& visit) {
  const ResidentTable::Order& order = table.live();
  for (auto at = order.lower_bound(OrderKey(begin)); at != order.end(); ++at) {
    const ResidentRecord& record = ResidentTable::RecordOf(*at);
    if ((!end.empty() && record.key() >= end) || !visit(record)) return;
  }
}

/// The same from the last one on.
template <class Visit>
void VisitLiveBackwards(const ResidentTable& table, std::string_view begin, std::string_view end,
                        const Visit& visit) {
  const ResidentTable::Order& order = table.live();
  for (auto at = end.empty() ? order.end() : order.lower_bound(OrderKey(end));
       at != order.begin();) {
    const ResidentRecord& record = ResidentTable::RecordOf(*--at);
    if (record.key() < begin || !visit(record)) return;
  }
}

/// Converts etcd's range_end for those two.
inline std::string_view EndOfLive(std::string_view range_end) {
  return range_end == std::string_view("\0", 1) ? std::string_view() : range_end;
}

}  // namespace coterie::kv
