#include "encryption/file_locks.h"

#include <algorithm>
#include <utility>

#include "encryption/file_keys.h"

namespace coterie::encryption {

FileLocks::File::File(FileLocks& locks, const std::string& path) : locks_(locks) {
  const std::scoped_lock lock(locks_.mutex_);
  State*& state = locks_.named_[path];
  if (state == nullptr) state = new State{.path = path};
  state_ = state;
  ++state_->references;
}

FileLocks::File::~File() {
  const std::scoped_lock lock(locks_.mutex_);
  if (claimed_) {
    if (state_->frozen) ++state_->generation;
    state_->claimed = state_->frozen = false;
  }
  if (--state_->references > 0) return;
  locks_.named_.erase(state_->path);
  delete state_;
}

std::string FileLocks::File::path() const {
  const std::scoped_lock lock(locks_.mutex_);
  return state_->path;
}

std::uint64_t FileLocks::File::generation() const {
  const std::scoped_lock lock(locks_.mutex_);
  return state_->generation;
}

bool FileLocks::File::TryBeginWrite() {
  const std::scoped_lock lock(locks_.mutex_);
  if (state_->frozen) return false;
  ++state_->writes;
  return true;
}

void FileLocks::File::EndWrite(ByteRange written) {
  const std::scoped_lock lock(locks_.mutex_);
  --state_->writes;
  if (written.empty()) return;
  ByteRange& all = state_->written;
  if (all.empty()) all = written;
  all = {std::min(all.begin, written.begin), std::max(all.end, written.end)};
}

void FileLocks::File::CancelRewrite() {
  const std::scoped_lock lock(locks_.mutex_);
  state_->cancelled = true;
}

bool FileLocks::File::TryClaim() {
  const std::scoped_lock lock(locks_.mutex_);
  const auto affects = [this](const std::string* path) { return IsWithin(state_->path, *path); };
  if (state_->claimed || state_->path.empty() || std::ranges::any_of(locks_.changing_, affects)) {
    return false;
  }
  claimed_ = state_->claimed = true;
  state_->cancelled = false;
  state_->written = {};
  return true;
}

bool FileLocks::File::cancelled() const {
  const std::scoped_lock lock(locks_.mutex_);
  return state_->cancelled;
}

ByteRange FileLocks::File::TakeWritten() {
  const std::scoped_lock lock(locks_.mutex_);
  return std::exchange(state_->written, {});
}

bool FileLocks::File::Freeze() {
  const std::scoped_lock lock(locks_.mutex_);
  state_->frozen = true;
  return state_->writes == 0;
}

FileLocks::NameChange::NameChange(FileLocks& locks, std::string path)
    : locks_(locks), path_(std::move(path)) {
  const std::scoped_lock lock(locks_.mutex_);
  locks_.changing_.push_back(&path_);
  for (State* const state : locks_.StatesWithin(path_)) state->cancelled = true;
}

FileLocks::NameChange::~NameChange() {
  const std::scoped_lock lock(locks_.mutex_);
  std::erase(locks_.changing_, &path_);
}

bool FileLocks::NameChange::ready() const {
  const std::scoped_lock lock(locks_.mutex_);
  return std::ranges::none_of(locks_.StatesWithin(path_), &State::claimed);
}

void FileLocks::NameChange::OnRemoved() {
  const std::scoped_lock lock(locks_.mutex_);
  for (State* const state : locks_.StatesWithin(path_)) {
    locks_.named_.erase(std::exchange(state->path, {}));
  }
}

void FileLocks::NameChange::OnRenamed(const std::string& to) {
  const std::scoped_lock lock(locks_.mutex_);
  for (State* const state : locks_.StatesWithin(path_)) {
    locks_.named_.erase(state->path);
    state->path = to + state->path.substr(path_.size());
    // The job may have referred to the new name meanwhile, without being able to claim it.
    State* const other = std::exchange(locks_.named_[state->path], state);
    if (other != nullptr) other->path.clear();
  }
}

void FileLocks::SetRewriter(const std::string& directory,
                            std::weak_ptr<DirectoryRewriter> rewriter) {
  const std::scoped_lock lock(mutex_);
  std::erase_if(rewriters_, [](const auto& entry) { return entry.second.expired(); });
  rewriters_.insert_or_assign(directory, std::move(rewriter));
}

std::shared_ptr<DirectoryRewriter> FileLocks::RewriterOf(const std::string& directory) const {
  const std::scoped_lock lock(mutex_);
  const auto found = rewriters_.find(directory);
  return found == rewriters_.end() ? nullptr : found->second.lock();
}

std::vector<FileLocks::State*> FileLocks::StatesWithin(std::string_view path) const {
  std::vector<State*> states;
  for (auto at = named_.lower_bound(path); at != named_.end() && at->first.starts_with(path);
       ++at) {
    if (IsWithin(at->first, path)) states.push_back(at->second);
  }
  return states;
}

}  // namespace coterie::encryption
