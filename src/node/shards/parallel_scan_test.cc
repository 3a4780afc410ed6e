#include "node/shards/parallel_scan.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <utility>

#include "coterie/pushdown.pb.h"
#include "runtime/lane.h"
#include "runtime/memory_budget.h"
#include "runtime/sim/simulation.h"
#include "sql/types/scan/row_scan.h"
#include "sql/types/scan/scan_value.h"
#include "txn/only_values.h"

namespace coterie::node {
namespace {

/// A shard whose keys are numbers, and a program that sends the rows' only column, a text.
class ParallelScans : public ::testing::Test {
 protected:
  static constexpr int kPageRows = 1000;
  static constexpr int kTableRows = 20'500;

  ParallelScans() {
    sim_.Start(node_, [](runtime::World& world) { return Stay(&world); });
    world().memory().pool()->SetLimit(256U << 20);
    program_.set_table_columns(1);
    program_.set_reads_all(true);
    program_.add_outputs(0);
    pushdown::Column& column = *program_.add_columns();
    column.set_type(sql::type_oid::kText);
    column.set_missing(std::string(sql::kStoredNull));
  }
  static runtime::Task<void> Stay(runtime::World* world) {
    co_await runtime::Sleep(world->executor(), std::chrono::hours(1));
  }
  runtime::World& world() { return sim_.world(node_); }
  std::size_t reserved() { return world().memory().reserved(runtime::MemoryConsumer::kSql); }

  std::string RowAt(int key) const {
    std::string row{sql::kLayout, 1, 0};
    const std::string padding(key >= wide_from_ ? 400 : 0, 'x');
    sql::AppendValue(sql::type_oid::kText, sql::Datum(std::to_string(key) + padding), row);
    return row;
  }
  std::string AnswerOf(int begin, int end) const {
    const auto scan = sql::RowScan::Open(program_.SerializeAsString());
    for (int key = begin; key < end; ++key) scan->Add(RowAt(key));
    return scan->Take();
  }
  Result<txn::Reply> Read(const txn::Read& read, ranges::PinnedRows* pinned = nullptr) {
    const int begin = std::stoi(read.span().begin());
    const int end = std::min(begin + kPageRows, kTableRows);
    if (begin == fails_at_) return failure_;
    EXPECT_EQ(read.seen(), begin == 0 ? 0U : 9U);
    txn::Reply reply;
    reply.set_seen(9);
    if (end < kTableRows) reply.set_next(std::to_string(end));
    if (pinned != nullptr) {
      ++pinned_pages_;
      for (int key = begin; key < end; ++key)
        pinned->rows.emplace_back(pinned->copies.emplace_back(RowAt(key)));
    } else {
      txn::Item& item = *reply.add_items();
      item.set_key(std::string(txn::kScanned));
      item.set_value(AnswerOf(begin, end));
    }
    return reply;
  }

  runtime::Task<txn::Reply> Scan() {
    txn::Read read;
    read.mutable_span()->set_begin("0");
    read.set_program(program_.SerializeAsString());
    const auto ask = [this](const txn::Request& page, ranges::PinnedRows* pinned) {
      return runtime::Ready(Read(page.read(), pinned));
    };
    return ScanInParallel({world(), pacer_, ask}, read, *Read(read), Instant::max());
  }
  /// Checks that the reply is what one core makes of the rows before its `next`, and counts those.
  int ScannedRows() {
    const txn::Reply reply = sim_.BlockOn(Scan());
    const int end = reply.next().empty() ? kTableRows : std::stoi(reply.next());
    EXPECT_TRUE(reply.items(0).value() == AnswerOf(0, end));
    EXPECT_EQ(reserved(), 0U);
    return end;
  }

  runtime::Simulation sim_{{}};
  runtime::NodeHandle node_ = sim_.AddNode("n1", "10.0.0.1");
  ScanPacer pacer_{sim_.executor()};
  pushdown::Program program_;
  int wide_from_ = kTableRows;
  int fails_at_ = -1;
  Result<txn::Reply> failure_;
  int pinned_pages_ = 0;
};

TEST_F(ParallelScans, JoinThePagesOfAllCoresInOrder) {
  EXPECT_EQ(ScannedRows(), kTableRows);
  EXPECT_EQ(pinned_pages_, 16);
}

TEST_F(ParallelScans, EndBeforeAPageThatFails) {
  fails_at_ = 7000;
  failure_->set_result(txn::Reply::BLOCKED);
  EXPECT_EQ(ScannedRows(), 7000);
  failure_ = Fail(ErrorCode::kNotLeader);
  EXPECT_EQ(ScannedRows(), 7000);
}

TEST_F(ParallelScans, EndBeforeAnAnswerThatIsTooLarge) {
  wide_from_ = 5000;
  fails_at_ = 9000;
  EXPECT_EQ(ScannedRows(), 5000);
}

TEST_F(ParallelScans, PinNoRowsWhenMemoryIsShort) {
  world().memory().pool()->SetLimit(4U << 20);
  EXPECT_EQ(ScannedRows(), kTableRows);
  EXPECT_EQ(pinned_pages_, 0);
}

TEST_F(ParallelScans, ReadOnePageUnderALimit) {
  program_.set_reads_all(false);
  EXPECT_EQ(ScannedRows(), kPageRows);
}

TEST_F(ParallelScans, ReadOnePageBesideOtherTransactions) {
  pacer_.Pause(1);
  pacer_.OnRequest(2);
  EXPECT_EQ(ScannedRows(), kPageRows);
}

TEST_F(ParallelScans, ReleaseTheirMemoryWhenCancelled) {
  runtime::Scope scope;
  scope.Spawn([](runtime::Task<txn::Reply> scan) -> runtime::Task<void> {
    (void)co_await std::move(scan);
  }(Scan()));
  EXPECT_GT(reserved(), 0U);
  scope.Cancel();
  sim_.RunFor(1s);
  EXPECT_EQ(reserved(), 0U);
}

}  // namespace
}  // namespace coterie::node
