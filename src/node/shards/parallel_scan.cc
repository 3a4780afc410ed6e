#include "node/shards/parallel_scan.h"

#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/coding.h"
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
/// Fewer rows fill a page only if they are too wide to be worth copying, or very costly.
constexpr Knob kSliceRowsMin("ranges.slice_rows", 1000);
constexpr std::size_t kSliceReadsMax = 4;
/// For its rows, the evaluator and the answer.
constexpr std::size_t kSliceMemoryBytes = 2U << 20;
constexpr std::size_t kJoinedBytesMax = 256U << 10;

/// What another core gets. It outlives a request that is cancelled.
struct SliceJob {
  std::shared_ptr<const std::string> program;
  std::vector<std::string> pages;     // of only values
  std::optional<std::string> answer;  // nullopt: the rows did not fit in one

  void Run() {
    const auto scan =
        sql::RowScan::Open(*program, {.bytes_max = kJoinedBytesMax, .work_factor = 16});
    if (scan == nullptr) return;
    for (std::string_view rows : pages) {
      while (const auto row = GetLengthPrefixed(rows)) {
        if (scan->full()) return;
        scan->AddInPlace(*row);
      }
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
        slice_rows_(txn::CountRows(reply_.items(0)).read),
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
      } else if (std::optional<std::string> answer = co_await ReadPage(/*with_program=*/true)) {
        Finish(slices_.emplace_back(next_), std::move(answer));
      }
    }
    while (running_ > 0) co_await finished_.Wait();
    co_return Join();
  }

 private:
  /// About as many rows as the first page had.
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

  /// Returns the only item of the next page. Nullopt: it has none, and the scan stops before it.
  runtime::Task<std::optional<std::string>> ReadPage(bool with_program) {
    txn::Request request;
    txn::Read& read = *request.mutable_read();
    read = read_;
    read.mutable_span()->set_begin(next_);
    if (with_program) read.set_program(*program_);
    Result<txn::Reply> page = co_await shard_.read(std::move(request));
    if (page) reply_.set_skipped(reply_.skipped() + page->skipped());
    if (!page || page->result() != txn::Reply::DONE || page->items_size() != 1 ||
        page->items(0).key() != (with_program ? txn::kScanned : "")) {
      stopped_ = true;
      co_return std::nullopt;
    }
    next_ = page->next();
    co_return std::move(*page->mutable_items(0)->mutable_value());
  }

  runtime::Task<void> StartSlice(runtime::Reservation memory) {
    auto job = std::make_shared<SliceJob>(program_);
    std::size_t rows = 0;
    std::size_t bytes = 0;
    while (!next_.empty() && job->pages.size() < kSliceReadsMax && bytes < kSliceMemoryBytes / 2 &&
           rows <= slice_rows_ / 4 * 3) {
      std::optional<std::string> page = co_await ReadPage(/*with_program=*/false);
      if (!page) break;
      for (std::string_view rest = *page; GetLengthPrefixed(rest);) ++rows;
      bytes += page->size();
      job->pages.push_back(std::move(*page));
    }
    if (job->pages.empty()) co_return;
    shard_.world.metrics().counter(Metric::kSqlParallelRows).Add(rows);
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
  std::string next_;  // behind the last page that was read; empty: the span has ended
  const std::size_t slice_rows_;
  std::size_t bytes_;  // of the answers that are kept
  std::deque<Slice> slices_;
  std::size_t running_ = 0;
  bool stopped_ = false;
  const runtime::MemoryAccount account_;
  runtime::Notification finished_;
  runtime::Scope scope_;
};

bool IsWorthExtending(const txn::Read& read, const txn::Reply& first) {
  if (first.result() != txn::Reply::DONE || first.next().empty() || first.items_size() != 1 ||
      read.reverse() || read.has_lock()) {
    return false;
  }
  const txn::Item& page = first.items(0);
  return page.key() == txn::kScanned && page.value().size() <= kJoinedBytesMax / 2 &&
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
