#include "sql/run/write/sorted_entries.h"

#include <string>
#include <utility>
#include <vector>

#include "sql/state/work.h"

namespace coterie::sql {

using runtime::Task;

Task<SqlStatus> SortedEntries::Settle() {
  COT_CO_TRY(co_await sorter_.Settle());
  if (!sorter_.IsDue()) co_return SqlStatus();
  const bool spills = co_await sorter_.CanSpill();
  if (spills) co_return co_await sorter_.Spill();
  COT_CO_TRY(co_await Write());
  co_return co_await sorter_.Settle();
}

Task<SqlStatus> SortedEntries::Write() {
  COT_CO_ASSIGN(std::vector<SortedRun> runs, co_await sorter_.TakeRuns(0));
  RunMerger entries(x_, sorter_.file(), std::move(runs));
  COT_CO_TRY(co_await entries.Resume());
  while (entries.valid()) {
    std::string key(entries.key());
    COT_CO_TRY(entries.value().empty() ? x_.work.Remove(std::move(key))
                                       : x_.work.Put(std::move(key), std::string(entries.value())));
    if (x_.work.IsFull()) COT_CO_TRY(co_await x_.work.Flush());
    if (x_.Count(1)) COT_CO_TRY(co_await x_.Rest());
    if (!entries.Next()) COT_CO_TRY(co_await entries.Resume());
  }
  co_return SqlStatus();
}

}  // namespace coterie::sql
