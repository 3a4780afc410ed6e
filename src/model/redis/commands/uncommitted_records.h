#pragma once

#include <bitset>
#include <cstddef>
#include <string_view>

#include "model/redis/commands/kv.h"
#include "model/redis/commands/records.h"

namespace coterie::redis::ordered {

/// The state after a transaction whose effects are on their way through the log.
class UncommittedRecords final : public Records {
 public:
  /// `writes` has erased no ranges, and gives the store `revision`. It and `before` outlive this.
  UncommittedRecords(const Records& before, const KvTransaction& writes, kv::Revision revision);

  Status VisitRange(std::string_view begin, std::string_view end, std::size_t max,
                    const Visit& visit) const override;
  Status VisitBackwards(std::string_view begin, std::string_view end, std::size_t max,
                        const Visit& visit) const override;
  Result<kv::Revision> LastChange(std::string_view record) const override;
  kv::Revision revision() const override { return revision_; }
  bool redis_model() const override { return true; }

 private:
  /// Visits the writes in [at, last) and what `scan` visits of `before_`, in the order `less`.
  template <class Iterator, class Less, class Scan>
  Status Merge(Iterator at, Iterator last, Less less, const Visit& visit, Scan scan) const;
  KvTransaction::Buffer::const_iterator EndOf(std::string_view end) const;

  const Records& before_;
  const KvTransaction::Buffer& buffer_;
  const kv::Revision revision_;
  /// A bit for the hash of each written record. Most reads miss, and then skip the search.
  std::bitset<8192> written_;
};

}  // namespace coterie::redis::ordered
