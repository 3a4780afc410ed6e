#include "sql/run/spill/row_store.h"
#include "base/knob.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace coterie::sql {

using runtime::Task;

namespace {

constexpr Knob kStorePageBytes("sql.store_page_bytes", 64U << 10, 128);
constexpr Knob kStoreCachePages("sql.store_cache_pages", 32);
constexpr Knob kStoreCacheBytes("sql.store_cache_bytes", 16U << 20, 256);

}  // namespace

SqlStatus RowStore::Add(Row row) {
  if (tail_.empty() && !file_.IsDueOrPressed(memory_.bytes())) {
    COT_TRY(memory_.Take(row));
    first_.push_back(std::move(row));
  } else {
    if (tail_bytes_ >= kStorePageBytes.value()) {
      COT_TRY(memory_.Take(sizeof(Page)));
      pages_.push_back({.first = size_ - tail_.size(), .block = file_.PutRows(tail_)});
      tail_.clear();
      tail_bytes_ = 0;
    }
    tail_bytes_ += sizeof(Row);
    for (const Datum& value : row) tail_bytes_ += sizeof(Datum) + BytesOf(value);
    tail_.push_back(std::move(row));
  }
  ++size_;
  return {};
}

Task<SqlStatus> RowStore::Clear() {
  first_.clear();
  tail_.clear();
  cache_.clear();
  size_ = tail_bytes_ = cached_bytes_ = 0;
  cache_memory_.Resize(0);
  memory_.GiveAll();
  if (pages_.empty()) co_return SqlStatus();
  pages_.clear();
  co_return co_await file_.Clear();
}

const Row* RowStore::Find(std::size_t at) {
  if (at < first_.size()) return &first_[at];
  if (const std::size_t first = size_ - tail_.size(); at >= first) return &tail_[at - first];
  const auto page = std::ranges::find_if(cache_, [at](const CachedPage& one) {
    return at >= one.first && at - one.first < one.rows.size();
  });
  if (page == cache_.end()) return nullptr;
  cache_.splice(cache_.begin(), cache_, page);
  return &page->rows[at - page->first];
}

Task<SqlResult<const Row*>> RowStore::Load(std::size_t at) {
  if (const Row* const row = Find(at)) co_return row;
  const Page page = *std::prev(std::ranges::upper_bound(pages_, at, {}, &Page::first));
  constexpr std::size_t kPressedPages = 4;  // the current row, and the ends of its frame
  while (!cache_.empty() && ((cache_.size() >= kPressedPages && x_.IsPressed(cached_bytes_)) ||
                             cache_.size() >= kStoreCachePages.value() ||
                             cached_bytes_ + page.block.size > kStoreCacheBytes.value())) {
    cached_bytes_ -= cache_.back().bytes;
    cache_.pop_back();
  }
  COT_CO_ASSIGN(Batch rows, co_await file_.GetRows(page.block));
  cache_.push_front({.first = page.first, .bytes = page.block.size, .rows = std::move(rows)});
  cached_bytes_ += page.block.size;
  if (!cache_memory_.Resize(cached_bytes_)) COT_CO_TRY(co_await x_.Reserve(0));
  co_return &cache_.front().rows[at - page.first];
}

}  // namespace coterie::sql
