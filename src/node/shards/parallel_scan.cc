#include "node/shards/parallel_scan.h"

#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/knob.h"
#include "runtime/memory_budget.h"
#include "runtime/scope.h"
#include "runtime/sync.h"
#include "sql/types/scan/row_scan.h"
#include "sql/types/scan/scan_page.h"
#include "txn/only_values.h"

namespace coterie::node {
namespace {

constexpr Knob kSlicesMax("ranges.scan_slices", 32, 2);
constexpr Knob kRunningSlicesMax("ranges.running_slices", 16);
/// Fewer rows fill a page only if they are wide, which leaves little to compute, or very costly.
constexpr Knob kSliceRowsMin("ranges.slice_rows", 1000);
/// For its rows, the evaluator and the answer.
constexpr std::size_t kSliceMemoryBytes = ranges::PinnedRows::kHeldBytesMax + (1U << 20);
constexpr std::size_t kJoinedBytesMax = 256U << 10;

bool HasScannedItem(const txn::Reply& reply) {
  return reply.items_size() == 1 && reply.items(0).key() == txn::kScanned;
}

/// What another core gets. It outlives a request that is cancelled.
struct SliceJob {
  std::shared_ptr<const std::string> program;
  ranges::PinnedRows page;
  std::optional<std::string> answer;  // nullopt: the rows did not fit in one

  void Run() {
    const auto scan =
        sql::RowScan::Open(*program, {.bytes_max = kJoinedBytesMax, .work_factor = 16});
    if (scan == nullptr) return;
    for (const std::string_view row : page.rows) {
      if (scan->full()) return;
      __builtin_prefetch(row.data());
      scan->AddInPlace(row);
    }
    answer = scan->Take();
  }
};

class ParallelScan {
 public:
  ParallelScan(ScannedShard shard, txn::Read read, txn::Reply first)
      : shard_(std::move(shard)),
        program_(std::make_shared<const std::string>(std::move(*read.mutable_program()))),
        read_(std::move(read)),
        reply_(std::move(first)),
        next_(reply_.next()),
        bytes_(reply_.items(0).value().size()),
        account_(shard_.world, runtime::MemoryConsumer::kSql),
        finished_(shard_.world.executor()) {
    read_.clear_program();
    read_.set_at(reply_.at());
    read_.set_seen(reply_.seen());
  }

  runtime::Task<txn::Reply> Run(Instant until) {
    runtime::Reservation answers(account_);
    stopped_ = !answers.TryGrowOptional(2 * kJoinedBytesMax);
    while (WantsSlice() && shard_.world.Now() < until) {
      runtime::Reservation memory(account_);
      if (running_ < kRunningSlicesMax.value() && shard_.world.HasSpareCore() &&
          memory.TryGrowOptional(kSliceMemoryBytes)) {
        co_await StartSlice(std::move(memory));
      } else if (std::optional<txn::Reply> page = co_await ReadPage(nullptr)) {
        Finish(slices_.emplace_back(next_), std::move(*page->mutable_items(0)->mutable_value()));
      }
    }
    while (running_ > 0) co_await finished_.Wait();
    co_return Join();
  }

 private:
  /// One of the further pages.
  struct Slice {
    std::string next;
    std::optional<std::string> answer{};
  };

  bool WantsSlice() const {
    const std::size_t slice_bytes = bytes_ / (1 + slices_.size() - running_);
    return !stopped_ && !next_.empty() && !shard_.pacer.contended() &&
           slices_.size() < kSlicesMax.value() &&
           bytes_ + (running_ + 1) * slice_bytes <= kJoinedBytesMax;
  }

  /// Reads the next page into `pinned`, or without that through the program, into one item.
  /// Nullopt: the scan stops before it.
  runtime::Task<std::optional<txn::Reply>> ReadPage(ranges::PinnedRows* pinned) {
    txn::Request request;
    txn::Read& read = *request.mutable_read();
    read = read_;
    read.mutable_span()->set_begin(next_);
    if (pinned == nullptr) read.set_program(*program_);
    Result<txn::Reply> page = co_await shard_.read(std::move(request), pinned);
    if (page) reply_.set_skipped(reply_.skipped() + page->skipped());
    if (!page || page->result() != txn::Reply::DONE ||
        (pinned != nullptr ? !page->items().empty() : !HasScannedItem(*page))) {
      stopped_ = true;
      co_return std::nullopt;
    }
    next_ = page->next();
    co_return std::move(*page);
  }

  runtime::Task<void> StartSlice(runtime::Reservation memory) {
    auto job = std::make_shared<SliceJob>(program_);
    const std::optional<txn::Reply> page = co_await ReadPage(&job->page);
    if (!page) co_return;
    shard_.world.metrics().counter(Metric::kSqlParallelRows).Add(job->page.rows.size());
    scope_.Spawn(ComputeSlice(&slices_.emplace_back(next_), std::move(job), std::move(memory)));
  }

  runtime::Task<void> ComputeSlice(Slice* slice, std::shared_ptr<SliceJob> job,
                                   runtime::Reservation memory) {
    ++running_;
    std::function<void()> work = [job] { job->Run(); };
    co_await shard_.world.Compute(std::move(work));
    --running_;
    memory.Resize(0);
    Finish(*slice, std::move(job->answer));
    finished_.NotifyAll();
  }

  void Finish(Slice& slice, std::optional<std::string> answer) {
    stopped_ = stopped_ || !answer;
    if (!answer || bytes_ >= kJoinedBytesMax) return;
    bytes_ += answer->size();
    slice.answer = std::move(answer);
  }

  /// The reply ends before the first slice that has no answer.
  txn::Reply Join() {
    std::vector<std::string_view> pages = {reply_.items(0).value()};
    for (const Slice& slice : slices_) {
      if (!slice.answer) break;
      pages.emplace_back(*slice.answer);
      reply_.set_next(slice.next);
    }
    reply_.mutable_items(0)->set_value(sql::JoinScanPages(pages));
    return std::move(reply_);
  }

  const ScannedShard shard_;
  const std::shared_ptr<const std::string> program_;
  txn::Read read_;  // without the program
  txn::Reply reply_;
  std::string next_;   // behind the last page that was read; empty: the span has ended
  std::size_t bytes_;  // of the answers that are kept
  std::deque<Slice> slices_;
  std::size_t running_ = 0;
  bool stopped_ = false;
  const runtime::MemoryAccount account_;
  runtime::Notification finished_;
  runtime::Scope scope_;
};

bool IsWorthExtending(const txn::Read& read, const txn::Reply& first) {
  if (first.result() != txn::Reply::DONE || first.next().empty() || !HasScannedItem(first) ||
      read.reverse() || read.has_lock()) {
    return false;
  }
  const txn::Item& page = first.items(0);
  return page.value().size() <= kJoinedBytesMax / 2 &&
         txn::CountRows(page).read >= kSliceRowsMin.value() &&
         sql::RowScan::JoinsPages(read.program());
}

}  // namespace

runtime::Task<txn::Reply> ScanInParallel(ScannedShard shard, txn::Read read, txn::Reply first,
                                         Instant until) {
  if (shard.pacer.contended() || !IsWorthExtending(read, first)) co_return first;
  ParallelScan scan(std::move(shard), std::move(read), std::move(first));
  co_return co_await scan.Run(until);
}

}  // namespace coterie::node
