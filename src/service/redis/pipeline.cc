#include "service/redis/pipeline.h"

#include <algorithm>
#include <utility>

namespace coterie::redis {
namespace {

constexpr std::size_t kSparePipelineBytesMax = std::size_t{1} << 20U;

}  // namespace

void Pipeline::Reserve(std::size_t bytes) {
  if (bytes <= bytes_.capacity()) return;
  std::vector<char> larger;
  larger.reserve(std::max(bytes, 2 * bytes_.capacity()));
  larger.assign(bytes_.begin(), bytes_.end());
  for (std::string_view& word : words_) {
    word = {larger.data() + (word.data() - bytes_.data()), word.size()};
  }
  bytes_ = std::move(larger);
}

void Pipeline::Add(const Command& command, Words arguments) {
  std::size_t bytes = bytes_.size();
  for (const std::string_view word : arguments) bytes += word.size();
  Reserve(bytes);
  entries_.push_back(
      {.command = &command, .first_word = words_.size(), .word_count = arguments.size()});
  for (const std::string_view word : arguments) {
    words_.emplace_back(bytes_.data() + bytes_.size(), word.size());
    bytes_.insert(bytes_.end(), word.begin(), word.end());
  }
  may_change_ = may_change_ || MayChange(command);
}

void Pipeline::Clear() {
  entries_.clear();
  words_.clear();
  bytes_.clear();
  out_.clear();
  answered_ = 0;
  may_change_ = false;
  context = {};
  touched = 0;
}

std::size_t Pipeline::capacity_bytes() const {
  return sizeof(Pipeline) + (entries_.capacity() * sizeof(Entry)) +
         (words_.capacity() * sizeof(std::string_view)) + bytes_.capacity() + out_.capacity();
}

std::vector<Request> Pipeline::UnansweredRequests() const {
  std::vector<Request> requests;
  requests.reserve(size() - answered_);
  for (std::size_t i = answered_; i < size(); ++i) {
    const Words arguments = words(i);
    requests.push_back({.context = context, .words = {arguments.begin(), arguments.end()}});
    requests.back().context.command = &command(i);
    if (i < touched) requests.back().context.no_touch = true;
  }
  return requests;
}

std::shared_ptr<Pipeline> PipelinePool::Acquire() {
  if (spare_.empty()) return std::make_shared<Pipeline>();
  std::shared_ptr<Pipeline> pipeline = std::move(spare_.back());
  spare_.pop_back();
  spare_bytes_ -= pipeline->capacity_bytes();
  return pipeline;
}

void PipelinePool::Release(std::shared_ptr<Pipeline> pipeline) {
  const std::size_t bytes = pipeline->capacity_bytes();
  if (pipeline.use_count() > 1 || bytes > kSparePipelineBytesMax / 4 ||
      spare_bytes_ + bytes > kSparePipelineBytesMax) {
    return;
  }
  pipeline->Clear();
  spare_bytes_ += bytes;
  spare_.push_back(std::move(pipeline));
}

}  // namespace coterie::redis
