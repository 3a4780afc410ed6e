#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <unordered_map>

#include "base/knob.h"
#include "runtime/memory_pool.h"
#include "runtime/world.h"

namespace coterie::activity {
class Report;
class ResetStatements;
}  // namespace coterie::activity

namespace coterie::sql {

/// The entries of pg_stat_statements of one reactor. When it is full, it drops the twentieth of
/// them that has been called least lately.
class StatementTable {
 public:
  static constexpr Knob kEntriesMax{"sql.tracked_statements", 5000, 50};
  static constexpr std::size_t kTextBytesMax = 8U << 10U;  ///< of one statement
  static constexpr std::size_t kAllTextBytesMax = 8U << 20U;

  /// One execution, or one planning, that has succeeded.
  struct Call {
    std::string_view database;
    std::string_view user;
    std::uint32_t role = 0;
    std::uint64_t query = 0;
    bool top_level = true;
    std::string_view text;
    bool planning = false;
    double ms = 0;
    std::uint64_t rows = 0;
  };

  /// `world` outlives it. Times are as timestamptz.
  StatementTable(runtime::World& world, std::int64_t now) : world_(world), reset_(now) {}

  /// Allocates only for a statement that it does not have.
  void Record(const Call& call);
  void Reset(const activity::ResetStatements& which, std::int64_t now);
  void AddTo(activity::Report* report, bool texts) const;

 private:
  /// Welford's running variance.
  struct Timing {
    void Add(double ms);

    std::uint64_t count = 0;
    double total = 0;
    double min = 0;
    double max = 0;
    double squares = 0;
  };
  struct Entry {
    std::string database;
    std::string user;
    std::uint32_t role = 0;
    std::uint64_t query = 0;
    bool top_level = true;
    std::string text;
    Timing planning{};
    Timing execution{};
    std::uint64_t rows = 0;
    double usage = 0;  ///< calls, of which each eviction forgets a part
  };

  void Evict();
  void Recount();
  void Charge();

  runtime::World& world_;
  std::unordered_map<std::uint64_t, Entry> entries_;  // by a hash of the first five fields
  std::size_t text_bytes_ = 0;
  runtime::MemoryCharge charge_;
  std::uint64_t evictions_ = 0;
  std::int64_t reset_;
};

class Catalog;

/// Whether the extension pg_stat_statements is installed. Only then are statements tracked.
bool HasStatStatements(const Catalog& catalog);

}  // namespace coterie::sql
