// Joins, sorts and DISTINCT, run without the planner and compared with naive models.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/knob.h"
#include "base/random.h"
#include "sql/plan/nodes.h"
#include "sql/run/execution.h"
#include "sql/run/open_plan.h"
#include "sql/run/row_order.h"
#include "sql/serve/sql_session.h"
#include "sql/state/work.h"
#include "sql/testing/bed.h"

namespace coterie::sql {
namespace {

using runtime::Task;

// A wide row has the number and the key of the left side, and then those of the right side.
constexpr int kLeftPlace = 0;
constexpr int kRightPlace = 2;

/// Gives rows of a number and a key, exactly as many as are wanted, and counts them.
struct GivenRows final : CustomScan {
  class Reader final : public Cursor {
   public:
    Reader(const GivenRows& plan, Row base) : plan_(plan), base_(std::move(base)) {}
    Task<SqlResult<Batch>> Next(std::size_t want) override {
      Batch out;
      for (; at_ < plan_.rows.size() && out.size() < want; ++at_)
        std::ranges::copy(plan_.rows[at_], out.emplace_back(base_).begin() + plan_.place);
      plan_.given += out.size();
      co_return out;
    }

   private:
    const GivenRows& plan_;
    const Row base_;
    std::size_t at_ = 0;
  };

  std::unique_ptr<Cursor> OpenCursor(Execution&, const Frame& frame) const override {
    return std::make_unique<Reader>(*this, *frame.row);
  }
  std::string Title() const override { return "Given Rows"; }

  Batch rows;
  int place = 0;
  mutable std::size_t given = 0;
};

std::shared_ptr<GivenRows> DrawGivenRows(Random& random, std::int64_t count, Oid type, int place) {
  auto out = std::make_shared<GivenRows>();
  out->place = place;
  for (std::int64_t n = 0; n < count; ++n) {
    const std::int64_t number = random.Between(0, 60);
    const Datum key = type == type_oid::kText ? Datum(std::to_string(number)) : Datum(number);
    out->rows.push_back({Datum(n), random.Chance(0.1) ? Datum() : key});
  }
  return out;
}

ExprPtr ComparedPlaces(Comparison comparison, Oid type, int offset) {
  ExprPtr out =
      Expr::Make(Expr::Kind::kCompare, type_oid::kBool,
                 {Expr::Slot(kLeftPlace + offset, type), Expr::Slot(kRightPlace + offset, type)});
  out->comparison = comparison;
  out->compared = type;
  return out;
}

/// The numbers of a joined row's sides; -1: NULL.
using JoinedNumbers = std::vector<std::pair<std::int64_t, std::int64_t>>;

struct JoinCase {
  JoinKind kind;
  Oid type;
  bool keyed;
  bool conditional;  ///< the left number must be less than the right one
  std::shared_ptr<GivenRows> left;
  std::shared_ptr<GivenRows> right;

  [[nodiscard]] bool Matches(const Row& a, const Row& b) const {
    if (conditional && a[0].integer() >= b[0].integer()) return false;
    return !keyed || (!a[1].is_null() && !b[1].is_null() && Compare(type, a[1], b[1]) == 0);
  }

  /// In the order of the left side.
  [[nodiscard]] JoinedNumbers Expected() const {
    using enum JoinKind;
    JoinedNumbers out;
    std::vector<bool> matched(right->rows.size());
    for (const Row& a : left->rows) {
      bool any = false;
      for (std::size_t i = 0; i < matched.size(); ++i) {
        if (!Matches(a, right->rows[i])) continue;
        matched[i] = any = true;
        if (kind == kInner || kind == kLeft || kind == kFull || kind == kRight)
          out.emplace_back(a[0].integer(), right->rows[i][0].integer());
      }
      if (any ? kind == kSemi : kind == kLeft || kind == kFull || kind == kAnti)
        out.emplace_back(a[0].integer(), -1);
    }
    for (std::size_t i = 0; i < matched.size(); ++i) {
      if (matched[i] ? kind == kRightSemi : kind == kFull || kind == kRight || kind == kRightAnti)
        out.emplace_back(-1, right->rows[i][0].integer());
    }
    return out;
  }

  [[nodiscard]] HashJoin Hashed() const {
    HashJoin out;
    out.left = left;
    out.right = right;
    out.kind = kind;
    out.right_places = {kRightPlace + 1, kRightPlace};
    if (conditional) out.condition = {ComparedPlaces(Comparison::kLess, type_oid::kInt8, 0)};
    if (!keyed) return out;
    out.left_keys = {Expr::Slot(kLeftPlace + 1, type)};
    out.right_keys = {Expr::Make(Expr::Kind::kCoalesce, type, {Expr::Slot(kRightPlace + 1, type)})};
    out.key_types = {type};
    return out;
  }

  [[nodiscard]] LoopJoin Looped() const {
    LoopJoin out;
    out.left = left;
    out.right = right;
    out.kind = kind;
    std::vector<ExprPtr> all;
    if (keyed) all.push_back(ComparedPlaces(Comparison::kEqual, type, 1));
    if (conditional) all.push_back(ComparedPlaces(Comparison::kLess, type_oid::kInt8, 0));
    if (!all.empty()) out.condition = {Expr::Make(Expr::Kind::kAnd, type_oid::kBool, all)};
    return out;
  }
};

Task<SqlResult<Batch>> TakeRowsOf(const Plan* plan, Execution* x, std::size_t want,
                                  std::size_t enough) {
  const Row base(4);
  const std::unique_ptr<Cursor> cursor = OpenPlan(*plan, *x, Frame{.row = &base});
  Batch out;
  while (out.size() < enough) {
    COT_CO_ASSIGN(const Batch rows, co_await cursor->Next(std::min(want, enough - out.size())));
    if (rows.empty()) break;
    out.insert(out.end(), rows.begin(), rows.end());
  }
  co_return out;
}

class SqlOperators : public ::testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(db_.sim().BlockOn(db_.database().world().disk().MakeDir("/spill")).has_value());
    db_.database().host.temp_dir = "/spill";
  }
  void TearDown() override { knob_seed = 0; }

  JoinedNumbers Take(const Plan& plan, std::size_t want, std::size_t enough = SIZE_MAX) {
    SessionState& session = static_cast<SqlSession&>(db_.session()).state();
    Work work(db_.database());
    const Row none;
    Execution x({.world = db_.database().world(), .work = work, .session = session}, none,
                session.MakeContext());
    const SqlResult<Batch> rows = db_.sim().BlockOn(TakeRowsOf(&plan, &x, want, enough));
    JoinedNumbers out;
    if (!rows) {
      ADD_FAILURE() << rows.error().message;
      return out;
    }
    const auto number = [](const Datum& value) { return value.is_null() ? -1 : value.integer(); };
    for (const Row& row : *rows) {
      EXPECT_EQ(row.size(), 4U);
      out.emplace_back(number(row[kLeftPlace]), number(row[kRightPlace]));
    }
    EXPECT_EQ(x.memory(), 0U);
    return out;
  }

  JoinCase DrawJoin(JoinKind kind, std::int64_t left_rows, std::int64_t right_rows) {
    const Oid type = random_.Chance(0.5) ? type_oid::kInt8 : type_oid::kText;
    return {.kind = kind,
            .type = type,
            .keyed = true,
            .conditional = false,
            .left = DrawGivenRows(random_, left_rows, type, kLeftPlace),
            .right = DrawGivenRows(random_, right_rows, type, kRightPlace)};
  }

  testing::Bed db_;
  Random random_{1};
};

// Claim: every kind of join gives the model's rows, with and without keys and a condition, in
// memory and spilled, and in the left side's order where that is promised.
TEST_F(SqlOperators, JoinsGiveWhatAModelGives) {
  constexpr std::uint64_t kKinds = 8;
  for (std::uint64_t round = 0; round < kKinds * 16; ++round) {
    SCOPED_TRACE(fmt::format("round {}", round));
    const auto kind = static_cast<JoinKind>(round % kKinds);
    const std::uint64_t form = round / kKinds;
    knob_seed = form < 4 ? 0 : round;
    const bool keyed = form % 4 != 0 && form != 1;
    // 1100 rows take more than the largest tiny threshold, so they spill.
    const std::int64_t right_rows = keyed && form >= 4 && form < 12 ? 1100 : random_.Between(0, 40);
    JoinCase join = DrawJoin(kind, form == 15 ? 0 : 60, form == 14 ? 0 : right_rows);
    join.keyed = keyed;
    join.conditional = form % 2 == 1 || form == 8;
    const std::size_t want = 1 + random_.Below(40);
    JoinedNumbers expected = join.Expected();
    HashJoin hashed = join.Hashed();
    if (kind <= JoinKind::kAnti && kind != JoinKind::kFull) {
      hashed.keeps_order = true;
      EXPECT_EQ(Take(hashed, want), expected);
      hashed.keeps_order = false;
      if (right_rows < 1100) {
        EXPECT_EQ(Take(join.Looped(), want), expected);
      }
    }
    JoinedNumbers found = Take(hashed, want);
    std::ranges::sort(found);
    std::ranges::sort(expected);
    EXPECT_EQ(found, expected);
  }
}

// Claim: a join does not read rows that cannot change its result, or that nobody wants.
TEST_F(SqlOperators, JoinsReadOnlyWhatTheyNeed) {
  for (const JoinKind kind : {JoinKind::kInner, JoinKind::kLeft, JoinKind::kAnti}) {
    const JoinCase join = DrawJoin(kind, 0, 100);
    join.right->estimated_cost = 1000;
    EXPECT_TRUE(Take(join.Hashed(), 100).empty());
    EXPECT_EQ(join.right->given, 0U);
  }
  for (const JoinKind kind : {JoinKind::kInner, JoinKind::kSemi, JoinKind::kRight}) {
    const JoinCase join = DrawJoin(kind, 100, 0);
    EXPECT_TRUE(Take(join.Hashed(), 100).empty());
    EXPECT_EQ(join.left->given, 0U);
  }
  JoinCase limited = DrawJoin(JoinKind::kSemi, 1000, 200);
  EXPECT_GE(Take(limited.Hashed(), 5, 5).size(), 5U);
  EXPECT_LT(limited.left->given, 20U);
  limited.keyed = false;
  limited.right->given = 0;
  EXPECT_EQ(Take(limited.Looped(), 100).size(), 1000U);
  EXPECT_EQ(limited.right->given, 1000U);
}

// Claim: a sort of rows that are in the order of its first key gives what a whole sort gives, and
// with a limit reads little more than that. DISTINCT of such rows gives the first of each key.
TEST_F(SqlOperators, SortedInputIsReadOnlyAsFarAsNeeded) {
  for (std::uint64_t seed = 0; seed < 6; ++seed) {
    knob_seed = seed;
    const auto input = DrawGivenRows(random_, 400, type_oid::kInt8, kLeftPlace);
    const SortKey first{.column = kLeftPlace + 1, .type = type_oid::kInt8};
    SortRows({first}, &input->rows);
    Sort sort;
    sort.inner = input;
    sort.keys = {first, {.column = kLeftPlace, .type = type_oid::kInt8, .descending = true}};
    JoinedNumbers expected = Take(sort, 50);
    sort.presorted = 1;
    EXPECT_EQ(Take(sort, 1 + seed * 7), expected);

    input->given = 0;
    sort.limit = Expr::Constant(type_oid::kInt8, Datum(std::int64_t{10}));
    JoinedNumbers found = Take(sort, 10, 10);
    found.resize(10);
    expected.resize(10);
    EXPECT_EQ(found, expected);
    EXPECT_LT(input->given, 40U);

    Distinct distinct;
    distinct.inner = input;
    distinct.keys = {first};
    expected = Take(distinct, 400);
    distinct.sorted = true;
    EXPECT_EQ(Take(distinct, 1 + seed), expected);
  }
}

}  // namespace
}  // namespace coterie::sql
