#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"

namespace coterie::encryption {

enum class RewriteResult : std::uint8_t {
  kRewritten,
  kUnneeded,  ///< the file is gone, empty, or has the current key
  kBusy,      ///< its owner or another rewrite interfered; try again
};

/// Rewrites the files of a directory whose owner does not use runtime::Disk.
class DirectoryRewriter {
 public:
  virtual ~DirectoryRewriter() = default;
  /// As the functions of file_rewrite.h. Both block, but never wait for a reactor. Thread-safe.
  virtual Result<RewriteResult> Rewrite(const std::string& name) = 0;
  virtual void RemoveAbandonedCopy(const std::string& name) = 0;
};

struct ByteRange {
  std::uint64_t begin = 0;
  std::uint64_t end = 0;
  bool empty() const { return end <= begin; }
};

/// Keeps the rewrite of a file apart from its owner's writes, renames and removals, on whichever
/// reactors they run. No call waits: the callers poll. Paths are normal. Thread-safe.
class FileLocks {
  struct State;

 public:
  /// A reference to the file that has a path now. It follows renames.
  class File {
   public:
    File(FileLocks& locks, const std::string& path);
    File(const File&) = delete;
    File& operator=(const File&) = delete;
    /// Ends the claim, if it has one.
    ~File();

    /// Empty once the file has been removed.
    std::string path() const;
    /// Changes whenever a copy may have replaced the file.
    std::uint64_t generation() const;

    /// False while the file is frozen.
    bool TryBeginWrite();
    /// `written`: the content that may have changed.
    void EndWrite(ByteRange written);
    /// For a change during a write that a rewrite cannot follow.
    void CancelRewrite();

    /// Begins a rewrite. False: another has begun, or the file's name is being changed.
    bool TryClaim();
    bool cancelled() const;
    /// What has been written since the claim or the last call.
    ByteRange TakeWritten();
    /// Lets no more writes begin until the claim ends. True once none is in progress.
    bool Freeze();

   private:
    FileLocks& locks_;
    State* state_ = nullptr;
    bool claimed_ = false;
  };

  /// While it exists, no rewrite of a file at or below its path begins, and running ones give up.
  class NameChange {
   public:
    NameChange(FileLocks& locks, std::string path);
    NameChange(const NameChange&) = delete;
    NameChange& operator=(const NameChange&) = delete;
    ~NameChange();

    /// Whether the running rewrites have ended.
    bool ready() const;
    void OnRemoved();
    /// Requires: what was at `to` has been reported as removed.
    void OnRenamed(const std::string& to);

   private:
    FileLocks& locks_;
    const std::string path_;
  };

  /// Requires: a NameChange of `directory` is ready.
  void SetRewriter(const std::string& directory, std::weak_ptr<DirectoryRewriter> rewriter);
  /// Null: the directory's files are used through runtime::Disk, or not at all.
  std::shared_ptr<DirectoryRewriter> RewriterOf(const std::string& directory) const;

 private:
  struct State {
    std::string path;
    std::size_t references = 0;  // the last File deletes it
    std::size_t writes = 0;
    std::uint64_t generation = 0;
    bool claimed = false;
    bool cancelled = false;
    bool frozen = false;
    ByteRange written;
  };

  /// Requires the mutex.
  std::vector<State*> StatesWithin(std::string_view path) const;

  mutable std::mutex mutex_;
  std::map<std::string, State*, std::less<>> named_;
  std::vector<const std::string*> changing_;
  std::map<std::string, std::weak_ptr<DirectoryRewriter>> rewriters_;
};

}  // namespace coterie::encryption
