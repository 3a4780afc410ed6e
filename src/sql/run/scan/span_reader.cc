#include "sql/run/scan/span_reader.h"

#include <algorithm>
#include <span>
#include <utility>

#include "base/coding.h"
#include "base/knob.h"
#include "sql/run/scan/scan_counts.h"
#include "sql/state/work.h"
#include "txn/only_values.h"

namespace coterie::sql {

using runtime::Task;

std::size_t PageSizes::Next(std::size_t want) {
  static constexpr Knob kFiltered("sql.filtered_page_records", 16);
  static constexpr Knob kLimited("sql.limited_page_records", 32);
  static constexpr Knob kMost("sql.page_records", 1000, 2);
  std::size_t least = want;
  if (want >= kBatchRows.value() && limited_) least = kLimited.value();
  if (filtered_) least = std::max(least, kFiltered.value());
  const std::size_t page = std::min(std::max(least, total_), kMost.value());
  total_ += page;
  return page;
}

/// Each list of sources is parallel to the one before it.
struct SpanReader::Request {
  std::vector<std::string> keys;
  std::vector<Source*> key_sources;
  std::vector<txn::ScanPart> parts;
  std::vector<Source*> part_sources;
};

void SpanReader::Add(KeySpan span, std::size_t tag) {
  std::size_t number = sources_.size();
  if (mode_ != Mode::kScan) {
    const std::size_t known = sources_by_begin_.try_emplace(span.begin, number).first->second;
    if (known < number && sources_[known].span.end == span.end) number = known;
  }
  if (number == sources_.size()) {
    held_bytes_ += sizeof(Source) + 3 * span.begin.size();
    sources_.push_back({.span = std::move(span)});
  }
  Source& source = sources_[number];
  if (std::exchange(source.batch, batch_) != batch_) {
    source.visits = 0;
    Rewind(source);
  }
  ++source.visits;
  CountScan(x_.session, plan_, /*scans=*/1, /*records=*/0);
  visits_.push_back({.source = number, .tag = tag});
}

void SpanReader::BeginBatch() {
  ++batch_;
  visits_.clear();
  next_ = 0;
  if (held_bytes_ <= kLookupCacheBytes.value() && !x_.IsPressed(held_bytes_)) return;
  sources_.clear();
  sources_by_begin_.clear();
  held_bytes_ = 0;
}

Task<SqlStatus> SpanReader::Read(std::size_t count, std::vector<FoundRecord>* out) {
  const std::size_t before = out->size();
  if (mode_ == Mode::kProbe) {
    TakeOfEach(out);
    if (out->empty() && !done()) {
      COT_CO_TRY(co_await Send(PlanRequest(count)));
      TakeOfEach(out);
    }
    CountScan(x_.session, plan_, /*scans=*/0, out->size() - before);
    co_return SqlStatus();
  }
  // The caller makes a request for the rows of however few entries it gets.
  constexpr int kRequestsMax = 2;
  TakeInOrder(count, out);
  for (int i = 0; i < kRequestsMax && !done() && 2 * out->size() < count; ++i) {
    COT_CO_TRY(co_await Send(PlanRequest(count - out->size())));
    TakeInOrder(count, out);
  }
  CountScan(x_.session, plan_, /*scans=*/0, out->size() - before);
  co_return SqlStatus();
}

// Nothing tells how long a span is. So each gets a share of `count`, at least twice the usual
// length, and one that goes on gets as much again as it has had.
SpanReader::Request SpanReader::PlanRequest(std::size_t count) {
  constexpr std::size_t kLeastShare = 8;
  const std::size_t usual = ended_spans_ == 0 ? kLeastShare : 2 * ended_records_ / ended_spans_ + 2;
  const std::size_t share = std::max(usual, count / (visits_.size() - next_));
  const std::size_t spans_max = RowsAtOnce(x_);
  Request out;
  ++requests_;
  std::size_t planned = 0;
  for (std::size_t i = next_; i < visits_.size() && planned < count; ++i) {
    if (out.keys.size() + out.parts.size() == spans_max) break;
    Source& source = sources_[visits_[i].source];
    if (std::exchange(source.request, requests_) == requests_) continue;
    planned += source.records.size() - source.given;
    if (source.ended || planned >= count) continue;
    if (source.span.single) {
      out.keys.push_back(source.span.begin);
      out.key_sources.push_back(&source);
      ++planned;
      continue;
    }
    const std::size_t limit =
        mode_ == Mode::kProbe
            ? std::max<std::size_t>(std::min(2 * source.read, count / source.visits), 1)
            : std::min(std::max(share, source.read), count);
    planned += mode_ == Mode::kProbe ? limit * source.visits : limit;
    out.parts.push_back({.begin = source.span.begin,
                         .end = source.span.end,
                         .limit = static_cast<std::uint32_t>(limit),
                         .reverse = plan_.reverse,
                         .only_values = !keeps_keys()});
    txn::ScanPart& part = out.parts.back();
    if (!source.resume.empty()) (plan_.reverse ? part.end : part.begin) = source.resume;
    out.part_sources.push_back(&source);
  }
  return out;
}

Task<SqlStatus> SpanReader::Send(Request request) {
  if (!request.keys.empty()) {
    COT_CO_ASSIGN(auto values, co_await x_.work.GetMany(std::move(request.keys), &x_.snapshot));
    for (std::size_t i = 0; i < values.size(); ++i) {
      Source& source = *request.key_sources[i];
      if (values[i]) Hold(source, source.span.begin, std::move(*values[i]));
      End(source);
    }
  }
  std::vector<txn::ScanPage> pages;
  if (!request.parts.empty()) {
    COT_CO_ASSIGN(pages, co_await x_.work.ScanMany(std::move(request.parts), &x_.snapshot));
  }
  for (std::size_t i = 0; i < pages.size(); ++i) {
    Source& source = *request.part_sources[i];
    if (source.records.empty() && pages[i].items.size() > 1)
      source.records.reserve(pages[i].items.size());
    for (txn::Item& item : pages[i].items) {
      if (!item.key().empty()) {
        Hold(source, item.key(), std::move(*item.mutable_value()));
        continue;
      }
      if (source.records.empty()) source.records.reserve(txn::CountRows(item).sent);
      std::string_view values = item.value();
      while (const auto value = GetLengthPrefixed(values)) Hold(source, {}, std::string(*value));
    }
    source.resume = std::move(pages[i].next);
    if (source.resume.empty()) End(source);
  }
  if (!memory_.Resize(held_bytes_)) COT_CO_TRY(co_await x_.Reserve(0));
  co_return SqlStatus();
}

void SpanReader::Hold(Source& source, std::string_view key, std::string value) {
  const std::size_t bytes = sizeof(FoundRecord) + value.size();
  source.bytes += bytes;
  held_bytes_ += bytes;
  ++source.read;
  key.remove_prefix(keeps_keys() ? plan_.table->prefix.size() : key.size());
  source.records.push_back({.row_key = std::string(key), .value = std::move(value)});
}

void SpanReader::End(Source& source) {
  source.ended = true;
  ++ended_spans_;
  ended_records_ += source.read;
}

void SpanReader::Discard(Source& source) {
  held_bytes_ -= std::exchange(source.bytes, 0);
  source.records = std::vector<FoundRecord>();
  source.given = 0;
  source.discarded = true;
}

void SpanReader::Rewind(Source& source) {
  source.given = 0;
  if (!source.discarded) return;
  source = Source{.span = std::move(source.span), .batch = source.batch, .visits = source.visits};
}

void SpanReader::TakeInOrder(std::size_t count, std::vector<FoundRecord>* out) {
  for (; next_ < visits_.size(); ++next_) {
    const Visit visit = visits_[next_];
    Source& source = sources_[visit.source];
    if (!source.records.empty() && (mode_ == Mode::kScan || !has_room())) source.discarded = true;
    for (; source.given < source.records.size() && out->size() < count; ++source.given) {
      FoundRecord& record = source.records[source.given];
      out->push_back(source.discarded ? std::move(record) : FoundRecord(record));
      out->back().tag = visit.tag;
    }
    if (source.given < source.records.size()) return;
    if (source.discarded) Discard(source);
    if (!source.ended) return;
    if (--source.visits > 0) Rewind(source);
  }
}

void SpanReader::TakeOfEach(std::vector<FoundRecord>* out) {
  // All that is cached of a span is given at once, to each of its visits.
  constexpr std::size_t kCachedRecordsMax = 16;
  for (const Visit visit : visits_) {
    const Source& source = sources_[visit.source];
    for (const FoundRecord& record : std::span(source.records).subspan(source.given)) {
      out->push_back(record);
      out->back().tag = visit.tag;
    }
  }
  for (const Visit visit : visits_) {
    Source& source = sources_[visit.source];
    source.given = source.records.size();
    if (source.discarded || source.read > kCachedRecordsMax || (source.read > 0 && !has_room()))
      Discard(source);
  }
  std::erase_if(visits_, [&](const Visit& visit) { return sources_[visit.source].ended; });
}

void SpanReader::Drop(const std::vector<bool>& tags) {
  for (const Visit visit : visits_) {
    if (tags[visit.tag]) --sources_[visit.source].visits;
  }
  std::erase_if(visits_, [&](const Visit& visit) { return tags[visit.tag]; });
}

}  // namespace coterie::sql
