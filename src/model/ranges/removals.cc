#include "model/ranges/removals.h"

#include <algorithm>
#include <string>

#include "base/knob.h"
#include "txn/routes.h"

namespace coterie::ranges {

namespace {
constexpr Knob kRemovedInARowMax("ranges.removed_in_a_row", 256, 2);
constexpr Knob kSkippedRecordsMax("ranges.skipped_records", 10'000, 16);
}  // namespace

Removals::Removals(Lookups& lookups, const txn::Read& read, HybridTime upto)
    : lookups_(lookups),
      read_(read),
      upto_(upto),
      has_tombstones_(lookups.tombstones().Any(read.span(), HybridTime(), upto)),
      has_own_(read.own() && OwnIn(read.span()) != nullptr) {}

bool Removals::Sees(const txn::DeleteSpan& deletion) const {
  return txn::IsSame(deletion.owner().id(), read_.id()) &&
         (read_.own_before() == 0 || deletion.number() < read_.own_before());
}

const txn::DeleteSpan* Removals::OwnIn(const txn::Span& span) const {
  return lookups_.span_intents().Find(span, [this](const auto& one) { return Sees(one); });
}

clock::HybridTime Removals::RemovedAt(std::string_view key, HybridTime written) {
  const txn::DeleteSpan* const own =
      has_own_ ? lookups_.span_intents().Covering(key, written) : nullptr;
  const HybridTime removed = own != nullptr && Sees(*own)
                                 ? HybridTime(read_.at())
                                 : lookups_.tombstones().RemovedAt(key, written, upto_);
  removed_in_a_row_ = removed == HybridTime() ? 0 : removed_in_a_row_ + 1;
  return removed;
}

bool Removals::ends_page() const { return removed_in_a_row_ >= kRemovedInARowMax.value(); }

RangeTombstones::Hidden Removals::HiddenAtFront(const txn::Span& span) const {
  const bool reverse = read_.reverse();
  const std::string& front = reverse ? span.end() : span.begin();
  if (has_own_ && !(reverse && front.empty())) {
    const txn::DeleteSpan* const own =
        lookups_.span_intents().Find(span, [&](const txn::DeleteSpan& one) {
          return Sees(one) && (reverse ? one.span().end() >= front : one.span().begin() <= front);
        });
    if (own != nullptr) return {.span = own->span(), .upto = HybridTime(own->upto())};
  }
  return lookups_.tombstones().HiddenAround(front, reverse, HybridTime(read_.at()));
}

Result<std::size_t> Removals::Skip(const storage::Engine& engine, txn::Span& span) {
  const bool reverse = read_.reverse();
  std::size_t records = kSkippedRecordsMax.value();
  while (records > 0 && (span.end().empty() || span.begin() < span.end())) {
    RangeTombstones::Hidden hidden = HiddenAtFront(span);
    txn::Span& part = hidden.span;
    // No key is "", and as an end it would mean that there is none.
    if (hidden.upto == HybridTime() || part.begin().empty() || part.end().empty()) break;
    part.set_begin(std::max(part.begin(), span.begin()));
    part.set_end(std::string(txn::FirstEnd(part.end(), span.end())));
    COT_TRY(lookups_.quiet_spans().Trim(engine, hidden.upto, reverse, part, records));
    reverse ? span.set_end(part.end()) : span.set_begin(part.begin());
    if (part.begin() < part.end()) break;
    if (records > 0) --records;
  }
  return kSkippedRecordsMax.value() - records;
}

}  // namespace coterie::ranges
