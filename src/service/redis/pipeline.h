#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "model/redis/words/words.h"
#include "service/redis/executor.h"

namespace coterie::redis {

/// A larger request gets strings of its own, which its job can free early.
inline constexpr std::size_t kPipelinedRequestBytesMax = std::size_t{16} << 10U;

/// Consecutive commands of one connection that share a context, and their replies. All arguments
/// lie in one buffer and all replies in another, so a command needs no allocation of its own. The
/// arguments are copies, because a queued write may outlive its connection.
class Pipeline {
 public:
  Pipeline() = default;
  Pipeline(const Pipeline&) = delete;
  Pipeline& operator=(const Pipeline&) = delete;
  ~Pipeline() = default;

  /// Copies the arguments. Invalidates the results of words().
  void Add(const Command& command, Words arguments);
  /// Drops the commands, the replies and the context, and keeps the buffers.
  void Clear();

  std::size_t size() const { return entries_.size(); }
  bool empty() const { return entries_.empty(); }
  const Command& command(std::size_t i) const { return *entries_[i].command; }
  Words words(std::size_t i) const {
    return Words(words_).subspan(entries_[i].first_word, entries_[i].word_count);
  }
  /// Whether MayChange holds for any command.
  bool may_change() const { return may_change_; }
  /// The heap memory of its buffers.
  std::size_t capacity_bytes() const;

  /// The number of commands that have a reply. They are always the first ones.
  std::size_t answered() const { return answered_; }
  bool done() const { return answered_ == entries_.size(); }
  /// All replies. Append that of command answered(), and call EndReply.
  std::string& out() { return out_; }
  void EndReply() { entries_[answered_++].reply_end = out_.size(); }
  void AddReply(std::string_view reply) {
    out_ += reply;
    EndReply();
  }
  /// Keeps only the first `count` replies. Requires: count <= answered().
  void TruncateReplies(std::size_t count) {
    answered_ = count;
    out_.resize(ReplyBegin(count));
  }
  std::string_view reply(std::size_t i) const {
    return std::string_view(out_).substr(ReplyBegin(i), entries_[i].reply_end - ReplyBegin(i));
  }

  /// Copies the commands that have no reply.
  std::vector<Request> UnansweredRequests() const;

  /// `command` is the first one's. Its raw pointers into the connection are valid only while the
  /// connection waits for the pipeline.
  Context context;
  /// So many of the first commands have recorded their accesses of keys, even if they were undone.
  /// As jobs they run with `no_touch`, so that no frequency rises twice.
  std::size_t touched = 0;

 private:
  struct Entry {
    const Command* command = nullptr;
    std::size_t first_word = 0;
    std::size_t word_count = 0;
    std::size_t reply_end = 0;
  };
  std::size_t ReplyBegin(std::size_t i) const { return i == 0 ? 0 : entries_[i - 1].reply_end; }
  void Reserve(std::size_t bytes);

  std::vector<Entry> entries_;
  std::vector<std::string_view> words_;  // into bytes_
  std::vector<char> bytes_;
  std::string out_;
  std::size_t answered_ = 0;
  bool may_change_ = false;
};

/// Keeps a bounded number of small pipelines for reuse, so that idle connections hold none.
class PipelinePool {
 public:
  /// Returns an empty pipeline.
  std::shared_ptr<Pipeline> Acquire();
  /// Does not reuse a pipeline that has another owner.
  void Release(std::shared_ptr<Pipeline> pipeline);

 private:
  std::vector<std::shared_ptr<Pipeline>> spare_;
  std::size_t spare_bytes_ = 0;
};

}  // namespace coterie::redis
