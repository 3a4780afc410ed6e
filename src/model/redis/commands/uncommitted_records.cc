#include "model/redis/commands/uncommitted_records.h"

#include <functional>
#include <iterator>

namespace coterie::redis::ordered {

namespace {
constexpr std::string_view kOpenEnd("\0", 1);
}  // namespace

UncommittedRecords::UncommittedRecords(const Records& before, const KvTransaction& writes,
                                       kv::Revision revision)
    : before_(before), buffer_(writes.buffer_), revision_(revision) {
  for (const auto& [record, buffered] : buffer_) {
    if (buffered.written) written_.set(std::hash<std::string_view>()(record) % written_.size());
  }
}

KvTransaction::Buffer::const_iterator UncommittedRecords::EndOf(std::string_view end) const {
  return end == kOpenEnd ? buffer_.end() : buffer_.lower_bound(end);
}

template <class Iterator, class Less, class Scan>
Status UncommittedRecords::Merge(Iterator at, Iterator last, Less less, const Visit& visit,
                                 Scan scan) const {
  bool more = true;
  const auto take_write = [&] {
    const auto& [record, buffered] = *at++;
    if (buffered.written && buffered.value) more = visit(record, *buffered.value, revision_);
    return buffered.written;
  };
  COT_TRY(scan([&](std::string_view record, std::string_view value, kv::Revision revision) {
    while (more && at != last && less(std::string_view(at->first), record)) take_write();
    if (!more) return false;
    const bool replaced = at != last && at->first == record && take_write();
    if (!replaced) more = visit(record, value, revision);
    return more;
  }));
  while (more && at != last) take_write();
  return Ok();
}

Status UncommittedRecords::VisitRange(std::string_view begin, std::string_view end, std::size_t max,
                                      const Visit& visit) const {
  if (end.empty()) {
    const bool maybe = written_[std::hash<std::string_view>()(begin) % written_.size()];
    const auto found = maybe ? buffer_.find(begin) : buffer_.end();
    if (found == buffer_.end() || !found->second.written) {
      return before_.VisitRange(begin, end, max, visit);
    }
    if (found->second.value) visit(begin, *found->second.value, revision_);
    return Ok();
  }
  if (end != kOpenEnd && end <= begin) return Ok();
  return Merge(buffer_.lower_bound(begin), EndOf(end), std::less<>(), visit,
               [&](const Visit& each) { return before_.VisitRange(begin, end, max, each); });
}

Status UncommittedRecords::VisitBackwards(std::string_view begin, std::string_view end,
                                          std::size_t max, const Visit& visit) const {
  if (end != kOpenEnd && end <= begin) return Ok();
  return Merge(std::make_reverse_iterator(EndOf(end)),
               std::make_reverse_iterator(buffer_.lower_bound(begin)), std::greater<>(), visit,
               [&](const Visit& each) { return before_.VisitBackwards(begin, end, max, each); });
}

Result<kv::Revision> UncommittedRecords::LastChange(std::string_view record) const {
  const auto found = buffer_.find(record);
  if (found != buffer_.end() && found->second.written) return revision_;
  return before_.LastChange(record);
}

}  // namespace coterie::redis::ordered
