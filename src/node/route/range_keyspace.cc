#include "node/route/range_keyspace.h"

#include <utility>

namespace coterie::node {

runtime::Task<Status> RemoveSome(RangeTransaction* transaction, std::string begin, std::string end,
                                 std::size_t enough, RemovedPart* removed) {
  *removed = {.next = std::move(begin)};
  do {
    ScanPart part{.begin = std::move(removed->next), .end = end, .limit = 1000};
    COT_CO_ASSIGN(ScanPage page, co_await transaction->ScanSome(std::move(part)));
    for (txn::Item& item : page.items) {
      COT_CO_TRY(transaction->Remove(std::move(*item.mutable_key())));
    }
    removed->records += page.items.size();
    removed->next = std::move(page.next);
  } while (!removed->next.empty() && removed->records < enough);
  co_return Ok();
}

}  // namespace coterie::node
