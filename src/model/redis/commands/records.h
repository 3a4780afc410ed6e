#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "base/status.h"
#include "model/kv/range_reader.h"
#include "model/kv/redis_model.h"
#include "model/kv/store.h"
#include "model/redis/commands/layout.h"
#include "model/redis/types/sample_index.h"

namespace coterie::redis::ordered {

/// One state of a keyspace's records, as transactions read it.
class Records {
 public:
  virtual ~Records() = default;

  using Visit = kv::Store::Visit;
  /// Visits the records from `begin` up to before `end` ("": the one at `begin`; "\0": all behind
  /// it) in order, until `visit` answers false, as it probably will after `max` of them (0: after
  /// the last). Error kCorruptState.
  virtual Status VisitRange(std::string_view begin, std::string_view end, std::size_t max,
                            const Visit& visit) const = 0;
  /// The same from the last one on.
  virtual Status VisitBackwards(std::string_view begin, std::string_view end, std::size_t max,
                                const Visit& visit) const = 0;
  /// See kv::Store.
  virtual Result<kv::Revision> LastChange(std::string_view record) const = 0;
  virtual kv::Revision revision() const = 0;
  /// Whether they are those of a store that has the Redis model.
  virtual bool redis_model() const { return false; }
  /// Of exactly this state; null: they are not known.
  virtual const kv::RecordTotals* totals() const { return nullptr; }

  /// Who looks for the next `n` keys behind `after` (nullopt: for the first) need look no further
  /// than up to this one. nullopt: up to the last.
  virtual std::optional<std::string> LastOfNext(const std::optional<std::string>&,
                                                std::size_t) const {
    return std::nullopt;
  }

  /// An index of the `count` elements in `range`, or of all keys if there is no count. `stale`: the
  /// one that this returned before has failed. Null: there is none, or no newer one.
  virtual const SampleIndex* IndexOf(const KeyRange& /*range*/,
                                     std::optional<std::size_t> /*count*/, bool /*stale*/) const {
    return nullptr;
  }
};

/// Thrown by Records that have not got what they are asked for. Whoever runs a command on them gets
/// it, and runs the command again: it has done nothing yet.
struct NotRead {
  bool keys = false;       ///< `range` is one of keys, and what they are is wanted; else of records
  KeyRange range;          ///< `end` "": all from `begin` on
  std::size_t max = 0;     ///< so many of the first will do for now; 0: all
  bool from_last = false;  ///< or of the last
  bool index = false;      ///< only a SampleIndex of the range is wanted
};

/// This node's replica of a raft keyspace.
class StoreRecords final : public Records {
 public:
  explicit StoreRecords(const kv::Store& store) : store_(store) {}
  Status VisitRange(std::string_view begin, std::string_view end, std::size_t,
                    const Visit& visit) const override {
    return store_.VisitRange(begin, end, visit);
  }
  Status VisitBackwards(std::string_view begin, std::string_view end, std::size_t,
                        const Visit& visit) const override {
    return kv::RangeReader::VisitBackwards(store_, begin, end, visit);
  }
  Result<kv::Revision> LastChange(std::string_view record) const override {
    return store_.LastChange(record);
  }
  kv::Revision revision() const override { return store_.revision(); }
  bool redis_model() const override { return kv::HasRedisModel(store_); }
  const kv::RecordTotals* totals() const override { return kv::TotalsOf(store_); }

 private:
  const kv::Store& store_;
};

}  // namespace coterie::redis::ordered
