#include "sql/plan/bound_spans.h"
#include <algorithm>
#include <optional>
#include <span>
#include <utility>
#include "base/knob.h"
#include "base/prefix_end.h"
#include "sql/catalog/index_key.h"
#include "sql/catalog/inverted_layout.h"
#include "sql/catalog/layout.h"
#include "sql/expr/row_tid.h"
#include "sql/plan/key_intervals.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {

/// Lists on several parts are multiplied out to so many spans. Beyond that, all from the first to
/// the last value of a list is read, and the scan's condition tests the rest.
constexpr Knob kMultipliedSpans("sql.multiplied_spans", 20'000);

class SpanCollector {
 public:
  SpanCollector(const TableScan& plan, const Row& values, std::string_view zone)
      : plan_(plan), values_(values), zone_(zone) {}

  void AddBox(std::span<const KeyTest> tests) {
    Prefix first{.key = plan_.is_secondary() ? StorageKey(plan_.index->storage())
                                             : plan_.table->prefix};
    const std::size_t parts = tests.empty() ? 0 : tests.back().part + 1;
    // Most bounds are only these, and they need no intervals.
    for (; BeginsWithLoneEquality(tests); tests = tests.subspan(1)) {
      const KeyPart& part = plan_.parts[tests[0].part];
      const Datum& value = values_[tests[0].value];
      if (value.is_null() || !FitsKeyPart(part, value)) return;
      AppendIndexKey(part.type, value, part.descending, part.nulls_reversed, first.key);
    }
    if (tests.empty()) return AddPrefix(std::move(first), parts);
    std::vector<Prefix> prefixes = {std::move(first)};
    while (!tests.empty()) {
      std::vector<KeyInterval> intervals = TakePart(&tests);
      const std::size_t spans = prefixes.size() * intervals.size() * plan_.bounds.boxes.size();
      if (prefixes.size() > 1 && intervals.size() > 1 && spans > kMultipliedSpans.value())
        intervals = {KeyInterval{.begin = intervals.front().begin, .end = intervals.back().end}};
      if (!std::ranges::all_of(intervals, &KeyInterval::point))
        return AddRanges(prefixes, intervals);
      prefixes = Extended(prefixes, intervals);
    }
    for (Prefix& prefix : prefixes) AddPrefix(std::move(prefix), parts);
  }

  std::vector<KeySpan> Finish() && {
    if (spans_.size() <= 1) return std::move(spans_);
    if (plan_.bounds.boxes.size() > 1) std::ranges::sort(spans_, {}, &KeySpan::begin);
    std::vector<KeySpan> merged;
    for (KeySpan& span : spans_) {
      KeySpan* const last = merged.empty() ? nullptr : &merged.back();
      // Neighbouring keys stay apart: looking them up tells more cheaply that there are no more.
      if (last == nullptr || last->end < span.begin ||
          (last->end == span.begin && (last->single || span.single))) {
        merged.push_back(std::move(span));
        continue;
      }
      last->single = last->single && span.single;
      if (last->end < span.end) last->end = std::move(span.end);
    }
    if (plan_.reverse) std::ranges::reverse(merged);
    return merged;
  }

 private:
  /// Values of the first parts, behind the index's storage key.
  struct Prefix {
    std::string key;
    bool has_null = false;
  };

  static bool BeginsWithLoneEquality(std::span<const KeyTest> tests) {
    return !tests.empty() && tests[0].kind == KeyTest::Kind::kCompare &&
           tests[0].comparison == Comparison::kEqual && tests[0].time_type == 0 &&
           (tests.size() == 1 || tests[1].part != tests[0].part);
  }

  /// Takes the tests of the first part off, and gives what passes all of them.
  std::vector<KeyInterval> TakePart(std::span<const KeyTest>* tests) const {
    const std::size_t part = tests->front().part;
    const Datum none;
    std::optional<std::vector<KeyInterval>> all;
    for (; !tests->empty() && tests->front().part == part; *tests = tests->subspan(1)) {
      const KeyTest& test = tests->front();
      const Datum& value = test.kind >= KeyTest::Kind::kIsNull ? none : values_[test.value];
      std::vector<KeyInterval> one = IntervalsOfTest(test, plan_.parts[part], value, zone_);
      all = all ? IntersectIntervals(*all, one) : std::move(one);
    }
    return std::move(*all);
  }

  static std::vector<Prefix> Extended(const std::vector<Prefix>& prefixes,
                                      const std::vector<KeyInterval>& points) {
    std::vector<Prefix> out;
    out.reserve(prefixes.size() * points.size());
    for (const Prefix& prefix : prefixes) {
      for (const KeyInterval& point : points)
        out.push_back({.key = prefix.key + point.begin, .has_null = prefix.has_null || point.null});
    }
    return out;
  }

  void AddPrefix(Prefix prefix, std::size_t parts) {
    const bool single = plan_.index != nullptr && plan_.index->unique() && !prefix.has_null &&
                        std::cmp_equal(parts, plan_.index->parts_size());
    std::string end = PrefixEnd(prefix.key);
    spans_.push_back({.begin = std::move(prefix.key), .end = std::move(end), .single = single});
  }

  void AddRanges(const std::vector<Prefix>& prefixes, const std::vector<KeyInterval>& intervals) {
    for (const Prefix& prefix : prefixes) {
      for (const KeyInterval& one : intervals) {
        const bool to_end = one.end == KeyInterval::kBehindAll;
        spans_.push_back({.begin = prefix.key + one.begin,
                          .end = to_end ? PrefixEnd(prefix.key) : prefix.key + one.end});
      }
    }
  }

  const TableScan& plan_;
  const Row& values_;
  const std::string_view zone_;
  std::vector<KeySpan> spans_;
};

std::vector<KeySpan> SpansOfTids(const TableScan& plan, const Row& values) {
  const std::string& prefix = plan.table->prefix;
  std::vector<std::string_view> keys;
  for (const Bounds::Box& box : plan.bounds.boxes) {
    const Datum& value = values[box[0].value];
    // A subquery has spilled (Expr::lookup_type).
    if (value.is_boolean()) return {KeySpan{.begin = prefix, .end = PrefixEnd(prefix)}};
    for (const Datum& one :
         value.is_array() ? std::span(value.array().elements) : std::span(&value, 1)) {
      const Datum& tid = one.is_array() ? one.array().elements[box[0].part] : one;
      if (!tid.is_null() && tid.text().size() > kFirstTid.size() &&
          tid.text().starts_with(kFirstTid))
        keys.push_back(std::string_view(tid.text()).substr(kFirstTid.size()));
    }
  }
  std::ranges::sort(keys);
  keys.erase(std::ranges::unique(keys).begin(), keys.end());
  std::vector<KeySpan> spans;
  spans.reserve(keys.size());
  for (const std::string_view key : keys) {
    std::string begin = prefix + std::string(key);
    // The client may have written only the beginning of a key.
    std::string end = begin + '\0';
    spans.push_back({.begin = std::move(begin), .end = std::move(end), .single = true});
  }
  return spans;
}

/// Ctids compare as bytes, and so in the order of their rows' keys.
std::vector<KeySpan> SpanOfTidRange(const TableScan& plan, const Row& values) {
  const std::string& prefix = plan.table->prefix;
  KeySpan span{.begin = prefix, .end = PrefixEnd(prefix)};
  for (const KeyTest& test : plan.bounds.boxes[0]) {
    if (values[test.value].is_null()) return {};
    const std::string_view tid = values[test.value].text();
    const Comparison sign = test.comparison;
    std::string border = tid < kFirstTid ? prefix : PrefixEnd(prefix);
    if (tid.starts_with(kFirstTid)) {
      border.assign(prefix).append(tid.substr(kFirstTid.size()));
      if (sign == Comparison::kGreater || sign == Comparison::kLessEqual) border.push_back('\0');
    }
    if (sign == Comparison::kGreater || sign == Comparison::kGreaterEqual) {
      span.begin = std::max(span.begin, border);
    } else {
      span.end = std::min(span.end, border);
    }
  }
  if (span.begin >= span.end) return {};
  return {std::move(span)};
}

}  // namespace

std::vector<KeySpan> SpansOfBounds(const TableScan& plan, const Row& values,
                                   std::string_view zone) {
  if (plan.by_tid) return plan.unique ? SpansOfTids(plan, values) : SpanOfTidRange(plan, values);
  SpanCollector out(plan, values, zone);
  if (plan.bounds.empty()) out.AddBox({});
  for (const Bounds::Box& box : plan.bounds.boxes) out.AddBox(box);
  std::vector<KeySpan> spans = std::move(out).Finish();
  if (plan.index == nullptr || !plan.index->records_values()) return spans;
  const std::string end = ValueRecordsPrefix(*plan.index);
  std::erase_if(spans, [&end](const KeySpan& span) { return span.begin >= end; });
  for (KeySpan& span : spans) {
    if (span.end > end) span.end = end;
  }
  return spans;
}

}  // namespace coterie::sql
