// What EXPLAIN shows of the steps in table_scan.h.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <array>

#include "sql/plan/expression_text.h"
#include "sql/plan/table_scan.h"

namespace coterie::sql {

namespace {

std::string NameOfKeyPart(const TableScan& scan, std::size_t part) {
  if (scan.by_tid) return "ctid";
  const int column = scan.parts[part].column;
  if (column >= 0) return scan.table->stored.columns(column).name();
  return scan.index->parts(static_cast<int>(part)).expression();
}

std::string TextOfKeyTest(const TableScan& scan, const KeyTest& test) {
  constexpr std::array<std::string_view, 6> kSigns = {"=", "<>", "<", "<=", ">", ">="};
  const std::string name = NameOfKeyPart(scan, test.part);
  if (test.kind == KeyTest::Kind::kIsNull) return fmt::format("({} IS NULL)", name);
  if (test.kind == KeyTest::Kind::kIsNotNull) return fmt::format("({} IS NOT NULL)", name);
  const std::string value = DisplayText(*scan.bounds.values[test.value]);
  if (test.kind == KeyTest::Kind::kAny) return fmt::format("({} = ANY ({}))", name, value);
  if (test.kind == KeyTest::Kind::kRanges) return fmt::format("({} <@ {})", name, value);
  if (test.kind == KeyTest::Kind::kNotDistinct)
    return fmt::format("({} IS NOT DISTINCT FROM {})", name, value);
  return fmt::format("({} {} {})", name, kSigns[static_cast<std::size_t>(test.comparison)], value);
}

std::string JoinedTerms(const std::vector<std::string>& terms, std::string_view between) {
  return terms.size() == 1 ? terms.front() : fmt::format("({})", fmt::join(terms, between));
}

std::string TextOfBounds(const TableScan& scan) {
  std::vector<std::string> boxes;
  for (const Bounds::Box& box : scan.bounds.boxes) {
    std::vector<std::string> tests;
    for (const KeyTest& test : box) tests.push_back(TextOfKeyTest(scan, test));
    boxes.push_back(JoinedTerms(tests, " AND "));
  }
  return JoinedTerms(boxes, " OR ");
}

}  // namespace

std::string TableScan::Title() const {
  std::string relation = table->name();
  if (!alias.empty() && alias != relation) relation += " " + alias;
  if (by_tid && !unique) return "Tid Range Scan on " + relation;
  if (index == nullptr) return (by_tid ? "Tid Scan on " : "Seq Scan on ") + relation;
  return fmt::format("{}{} using {} on {}", covered ? "Index Only Scan" : "Index Scan",
                     reverse ? " Backward" : "", index->name(), relation);
}

std::vector<std::string> TableScan::Details() const {
  std::vector<std::string> out;
  if (!bounds.empty())
    out.push_back((by_tid ? "TID Cond: " : "Index Cond: ") + TextOfBounds(*this));
  if (inverted) out.push_back("Index Cond: " + DisplayText(*inverted->shown[0]));
  if (nearest) out.push_back("Order By: " + DisplayText(*nearest->distance));
  if (!entry_condition.empty()) out.push_back("Index Filter: " + DisplayText(*entry_condition[0]));
  if (!condition.empty()) out.push_back("Filter: " + DisplayText(*condition[0]));
  return out;
}

std::vector<const Plan*> TableScan::Inner() const { return {}; }

std::string IndexUnion::Title() const { return "Index Union"; }

std::vector<std::string> IndexUnion::Details() const { return {}; }

std::vector<const Plan*> IndexUnion::Inner() const {
  std::vector<const Plan*> out;
  out.reserve(scans.size());
  for (const PlanPtr& scan : scans) out.push_back(scan.get());
  return out;
}

}  // namespace coterie::sql
