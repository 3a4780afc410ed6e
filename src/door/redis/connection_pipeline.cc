// How a connection collects the commands that must wait, and takes the replies of a Pipeline.
#include <algorithm>
#include <utility>

#include "door/redis/connection.h"
#include "door/redis/door_state.h"
#include "runtime/span.h"

namespace coterie::door::redis {
namespace {

constexpr std::size_t kExpectedReplyBytesMax = std::size_t{64} << 10U;

}  // namespace

void Connection::Suspend(Executor* executor, Words words) {
  if (pipeline_ != nullptr) DissolvePipeline();
  suspended_in_ = executor;
  suspended_.push_back({context_, OwnedWords(words.begin(), words.end())});
  suspended_at_.push_back(out_.size());
}

bool Connection::AddToPipeline(const Command& row, Words words) {
  if (!suspended_.empty() || queueing() || filtering_ || !context_.operation.empty() ||
      parser_.consumed() > kPipelinedRequestBytesMax || !OrderedCommands::MayPipeline(row)) {
    return false;
  }
  if (pipeline_ == nullptr) {
    pipeline_ = door_.pipelines.Acquire();
    pipeline_->context = context_;
    suspended_in_ = &door_.ordered;
  }
  pipeline_->Add(row, words);
  suspended_at_.push_back(out_.size());
  return true;
}

void Connection::DissolvePipeline() {
  if (!pipeline_->done()) suspended_ = pipeline_->UnansweredRequests();
  door_.pipelines.Release(std::exchange(pipeline_, nullptr));
}

runtime::Task<void> Connection::StartPipeline() {
  pipeline_->out().reserve(std::min(pipeline_->size() * mean_reply_bytes_, kExpectedReplyBytesMax));
  return door_.ordered.RunPipeline(pipeline_);
}

void Connection::FinishPipeline(Duration took, const runtime::Waits& waits, runtime::Span& span) {
  Pipeline& pipeline = *pipeline_;
  const std::size_t answered = pipeline.answered();
  if (answered > 0) mean_reply_bytes_ = (pipeline.out().size() / answered) + 1;
  bool verbatim = out_.size() + pipeline.out().size() <= kUnrefusedBytes;
  for (std::size_t i = 0; verbatim && i < answered; ++i) {
    verbatim = !pipeline.reply(i).starts_with('-');
  }
  for (std::size_t i = 0; i < answered; ++i) {
    const Command& command = pipeline.command(i);
    std::string_view reply = pipeline.reply(i);
    if (!verbatim) {
      const std::size_t begin = out_.size();
      std::string own = answered == 1 ? std::exchange(pipeline.out(), {}) : std::string(reply);
      LimitReply(command, own, 0, begin);
      if (own.starts_with('-')) {
        span.Fail("error");
        own = Failed(&command, std::move(own));
      }
      if (begin == 0) out_.swap(own);
      out_ += own;
      reply = std::string_view(out_).substr(begin);
    }
    door_.records.Answered(command, pipeline.words(i), took, waits, reply, peer);
    door_.records.Found(command, reply);
  }
  if (verbatim && answered > 0 && out_.empty()) {
    out_.swap(pipeline.out());
  } else if (verbatim) {
    out_ += pipeline.out();
  }
  suspended_at_.assign(pipeline.size() - answered, out_.size());
  DissolvePipeline();
}

}  // namespace coterie::door::redis
