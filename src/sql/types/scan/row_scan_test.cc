#include "sql/types/scan/row_scan.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "base/random.h"
#include "coterie/pushdown.pb.h"
#include "sql/types/scan/scan_expression.h"
#include "sql/types/scan/scan_page.h"

namespace coterie::sql {
namespace {

using pushdown::Expression;

constexpr std::array kScannedTypes = {
    type_oid::kBool,   type_oid::kInt2,     type_oid::kInt4,      type_oid::kInt8,
    type_oid::kFloat4, type_oid::kFloat8,   type_oid::kNumeric,   type_oid::kText,
    type_oid::kBpchar, type_oid::kVarchar,  type_oid::kBytea,     type_oid::kDate,
    type_oid::kTime,   type_oid::kInterval, type_oid::kTimestamp, type_oid::kJsonb,
    type_oid::kJson,   type_oid::kInt4Array};

/// It has the type's form, but often a value that the type does not allow.
std::string DrawStored(Oid type, Random& random) {
  constexpr std::array<std::string_view, 12> kTexts = {"",         "%",          "%a_",     "\\",
                                                       "\xff\xc3", "1e999",      "year",    "[[1,2",
                                                       "{\"a",     "{\"a\": 1}", " [ 1 ] ", "hex"};
  const auto number = static_cast<std::int64_t>(random.Next()) >> random.Below(64);
  const auto narrow = static_cast<std::int32_t>(number);
  Datum value;
  switch (random.Chance(0.1) ? Form::kArray : FormOf(type)) {
    case Form::kArray:
    case Form::kRecord:
      break;
    case Form::kBoolean:
      value = Datum(number < 0);
      break;
    case Form::kByte:
    case Form::kInteger:
      value = Datum(random.Chance(0.5) ? number % 100 : number);
      break;
    case Form::kReal:
      value = Datum(std::bit_cast<double>(number));
      break;
    case Form::kInterval:
      value = Datum(Interval{.microseconds = number, .days = narrow, .months = narrow / 3});
      break;
    case Form::kNumeric:
      value = Datum(PackUnits(__int128{number} * narrow, static_cast<int>(random.Below(25))));
      break;
    default:
      value = Datum::Text(kTexts[random.Below(kTexts.size())]);
  }
  std::string stored;
  AppendValue(type, value, stored);
  return stored;
}

std::string DrawStoredRow(Random& random) {
  std::string row{kLayout, static_cast<char>(kScannedTypes.size()), 0, 0, 0};
  for (const Oid type : kScannedTypes) row += DrawStored(type, random);
  if (random.Chance(0.1)) row[random.Below(row.size())] = static_cast<char>(random.Next());
  if (random.Chance(0.1)) row.resize(random.Below(row.size()));
  return row;
}

void DrawOperand(Oid type, Random& random, Expression* out) {
  const auto* const column = std::ranges::find(kScannedTypes, type);
  const bool is_column = column != kScannedTypes.end() && random.Chance(0.7);
  out->set_type(type);
  out->set_kind(is_column ? Expression::COLUMN : Expression::CONSTANT);
  out->set_number(static_cast<std::uint32_t>(column - kScannedTypes.begin()));
  out->set_value(DrawStored(type, random));
}

/// Of any kind, with any arguments.
void DrawUnchecked(Random& random, int depth, Expression* out) {
  DrawOperand(kScannedTypes[random.Chance(0.4) ? 0 : random.Below(kScannedTypes.size())], random,
              out);
  if (depth == 0) return;
  out->set_kind(static_cast<Expression::Kind>(random.Below(Expression::Kind_ARRAYSIZE + 1)));
  out->set_number(static_cast<std::uint32_t>(random.Below(random.Chance(0.8) ? 3 : 40)));
  out->set_modifier(
      random.Chance(0.5) ? -1 : static_cast<std::int32_t>(random.Next()) >> random.Below(32));
  for (std::size_t n = random.Chance(0.5) ? 1 : random.Below(4); n > 0; --n)
    DrawUnchecked(random, static_cast<int>(random.Below(2)) * (depth - 1), out->add_arguments());
}

pushdown::Program ProgramOverAllTypes() {
  pushdown::Program program;
  program.set_table_columns(kScannedTypes.size());
  for (const Oid type : kScannedTypes) {
    program.add_outputs(static_cast<std::uint32_t>(program.columns_size()));
    pushdown::Column& column = *program.add_columns();
    column.set_type(type);
    column.set_missing(std::string(kStoredNull));
  }
  return program;
}

/// False: it is refused.
bool RunsOnDrawnRows(const pushdown::Program& program, Random& random, std::uint64_t rows) {
  const auto scan = RowScan::Open(program.SerializeAsString());
  if (scan == nullptr) return false;
  for (std::uint64_t n = 0; n < rows; ++n) scan->Add(DrawStoredRow(random));
  const std::string answer = scan->Take();
  std::string_view page = answer;
  EXPECT_EQ(TakeScanPageHead(page).value_or(ScanPageHead()).rows_read, rows);
  return true;
}

// Claim: no function that a shard accepts fails a check on values that a peer has made up.
TEST(RowScan, CallsAnyAcceptedFunctionOnAnyValues) {
  Random random(1);
  std::size_t accepted = 0;
  for (const Function& function : AllFunctions()) {
    for (int round = 0; round < 4; ++round) {
      pushdown::Program program = ProgramOverAllTypes();
      Expression& call = *program.mutable_fold()->add_keys();
      call.set_kind(Expression::CALL);
      call.set_number(function.oid);
      call.set_type(function.result);
      for (const Oid type : function.arguments) DrawOperand(type, random, call.add_arguments());
      accepted += RunsOnDrawnRows(program, random, 50) ? 1U : 0U;
    }
  }
  EXPECT_GT(accepted, 1000U);
}

// Claim: a program of any shape is refused, or runs on any rows.
TEST(RowScan, RefusesOrRunsAnyProgram) {
  Random random(2);
  std::size_t accepted = 0;
  for (int round = 0; round < 20'000; ++round) {
    pushdown::Program program = ProgramOverAllTypes();
    if (random.Chance(0.3)) {
      DrawUnchecked(random, 2, program.mutable_filter());
    } else {
      program.mutable_fold()->set_sorted(random.Chance(0.5));
      pushdown::Aggregate& aggregate = *program.mutable_fold()->add_aggregates();
      aggregate.set_kind(static_cast<pushdown::Aggregate::Kind>(random.Below(6)));
      DrawUnchecked(random, static_cast<int>(random.Below(3)), aggregate.mutable_argument());
    }
    accepted += RunsOnDrawnRows(program, random, 10) ? 1U : 0U;
  }
  EXPECT_GT(accepted, 2000U);
  EXPECT_LT(accepted, 18'000U);
}

// Claim: the answer does not depend on where batches end, also among damaged rows.
TEST(RowScan, AnswersAlikeInAnyBatches) {
  Random random(3);
  std::vector<std::string> rows(300);
  for (std::string& row : rows) row = DrawStoredRow(random);
  for (int compared = 0; compared < 300;) {
    pushdown::Program program = ProgramOverAllTypes();
    DrawUnchecked(random, 2, program.mutable_filter());
    program.set_keys(random.Chance(0.3));
    if (!program.keys()) {
      pushdown::Fold& fold = *program.mutable_fold();
      fold.set_sorted(random.Chance(0.5));
      DrawUnchecked(random, 0, fold.add_keys());
      pushdown::Aggregate& aggregate = *fold.add_aggregates();
      aggregate.set_kind(static_cast<pushdown::Aggregate::Kind>(random.Below(5)));
      DrawUnchecked(random, 0, aggregate.mutable_argument());
    }
    const auto batched = RowScan::Open(program.SerializeAsString());
    if (batched == nullptr) continue;
    const auto single = RowScan::Open(program.SerializeAsString());
    for (const std::string& row : rows) {
      for (RowScan* const scan : {batched.get(), single.get()}) {
        if (scan->wants_keys()) scan->AddKey(row.substr(0, 12));
        scan->Add(row);
      }
      single->Flush();
    }
    ASSERT_TRUE(batched->Take() == single->Take()) << compared;
    ++compared;
  }
}

// Claim: a batch takes no row beyond the limit of records.
TEST(RowScan, EndsExactlyAtItsLimit) {
  for (const std::size_t limit : {1U, 8U, 9U, 700U}) {
    const auto scan =
        RowScan::Open(ProgramOverAllTypes().SerializeAsString(), {.records_max = limit});
    std::size_t rows = 0;
    for (; rows < 1000 && !scan->full(); ++rows) scan->Add(std::string{kLayout, 0});
    EXPECT_EQ(rows, limit);
  }
}

// Claim: a costly filter ends its page early, though nothing passes it.
TEST(RowScan, BoundsTheWorkOfAPage) {
  pushdown::Program program = ProgramOverAllTypes();
  Expression& any = *program.mutable_filter();
  any.set_kind(Expression::OR);
  any.set_type(type_oid::kBool);
  while (std::cmp_less(any.arguments_size() + 1, ScanEvaluator::kExpressionsMax))
    any.add_arguments()->set_type(type_oid::kBool);
  const auto scan = RowScan::Open(program.SerializeAsString());
  ASSERT_NE(scan, nullptr);
  const std::string row{kLayout, 0};
  int rows = 0;
  for (; rows < 10'000 && !scan->full(); ++rows) scan->Add(row);
  EXPECT_GT(rows, 100);
  EXPECT_LT(rows, 1000);
  any.add_arguments()->set_type(type_oid::kBool);
  EXPECT_EQ(RowScan::Open(program.SerializeAsString()), nullptr);
}

}  // namespace
}  // namespace coterie::sql
