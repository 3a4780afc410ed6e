#include "runtime/real/disk_faults.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <optional>
#include <ranges>
#include <system_error>
#include <utility>

namespace coterie::runtime {
namespace {

using UndoKind = UndoStep::Kind;

/// One spelling for each name, since RocksDB, the kernel and the settings spell them differently.
std::string CanonicalName(const std::string& path) {
  std::error_code error;
  std::string name =
      std::filesystem::weakly_canonical(std::filesystem::absolute(path, error), error).string();
  if (name.size() > 1 && name.ends_with('/')) name.pop_back();
  return error ? path : name;
}

std::string DirectoryOfName(const std::string& name) {
  return name.substr(0, std::max<std::size_t>(name.rfind('/'), 1));
}

std::optional<struct stat> StatOfName(const std::string& name) {
  struct stat status{};
  if (::stat(name.c_str(), &status) != 0) return std::nullopt;
  return status;
}

std::uint64_t SizeOfName(const std::string& name) {
  const auto status = StatOfName(name);
  return status ? static_cast<std::uint64_t>(status->st_size) : 0;
}

/// Shorter at the end of the file; nullopt if it cannot be opened.
std::optional<std::string> BytesOfName(const std::string& name, std::uint64_t offset,
                                       std::uint64_t length) {
  std::ifstream file(name, std::ios::binary);
  if (!file.is_open()) return std::nullopt;
  std::string bytes(length, '\0');
  file.seekg(static_cast<std::streamoff>(offset));
  file.read(bytes.data(), static_cast<std::streamsize>(length));
  bytes.resize(static_cast<std::size_t>(file.gcount()));
  return bytes;
}

std::size_t MemoryOfStep(const UndoStep& step) {
  return sizeof step + step.path.size() + step.bytes.size();
}

}  // namespace

std::string DiskFaults::UndoLog() {
  const std::scoped_lock lock(mutex_);
  std::string log;
  // Contents come first, while the files still have the names under which they are recorded.
  for (const auto& [name, file] : files_) {
    for (UndoStep step : file.steps) {
      step.path = name;
      AppendUndoStep(log, step);
    }
  }
  for (const auto& [name, directory] : std::views::reverse(directories_)) {
    for (const UndoStep& step : directory.steps) AppendUndoStep(log, step);
  }
  return log;
}

Error DiskFaults::CutPower(const std::string& path) {
  {
    std::unique_lock lock(mutex_);
    powered_ = false;
    changed_.wait(lock, [this] { return operations_ == 0; });
  }
  const std::string partial = path + ".tmp";
  std::ofstream file(partial, std::ios::binary);
  std::error_code error;
  // The log has copies of the node's files, its secrets included.
  std::filesystem::permissions(
      partial, std::filesystem::perms::owner_read | std::filesystem::perms::owner_write, error);
  if (!error) file << UndoLog();
  file.close();
  if (!error && !file.fail() && std::rename(partial.c_str(), path.c_str()) == 0) {
    ::kill(::getpid(), SIGKILL);
    ::_exit(128 + SIGKILL);  // the first process of a container ignores its own SIGKILL
  }
  const std::scoped_lock lock(mutex_);
  powered_ = true;
  changed_.notify_all();
  return {ErrorCode::kIo, Outcome::kNotApplied, fmt::format("Cannot write {}.", path)};
}

void DiskFaults::Charge(Unsynced& unsynced, const UndoStep& step) {
  unsynced.memory += MemoryOfStep(step);
  memory_ += MemoryOfStep(step);
}

void DiskFaults::Forget(ByPath& all, const std::string& path) {
  const auto found = all.find(path);
  if (found == all.end()) return;
  memory_ -= found->second.memory;
  all.erase(found);
}

void DiskFaults::ForgetTree(const std::string& path) {
  const std::string prefix = path + "/";
  for (ByPath* const all : {&files_, &directories_}) {
    Forget(*all, path);
    for (auto at = all->lower_bound(prefix); at != all->end() && at->first.starts_with(prefix);) {
      memory_ -= at->second.memory;
      at = all->erase(at);
    }
  }
}

void DiskFaults::AddEntry(const std::string& path, std::vector<UndoStep> steps) {
  Unsynced& directory = directories_[DirectoryOfName(path)];
  for (UndoStep& step : std::views::reverse(steps)) {
    Charge(directory, step);
    directory.steps.push_front(std::move(step));
    directory.numbers.push_front(next_number_);
  }
  ++next_number_;
}

void DiskFaults::SyncEntries(const std::string& directory, std::uint64_t before) {
  const auto found = directories_.find(directory);
  if (found == directories_.end()) return;
  Unsynced& entries = found->second;
  while (!entries.steps.empty() && entries.numbers.back() < before) {
    entries.memory -= MemoryOfStep(entries.steps.back());
    memory_ -= MemoryOfStep(entries.steps.back());
    entries.steps.pop_back();
    entries.numbers.pop_back();
  }
  if (entries.steps.empty()) directories_.erase(found);
}

void DiskFaults::LimitMemory() {
  const auto memory = [](const ByPath::value_type& entry) { return entry.second.memory; };
  while (memory_ > kMemoryMax) {
    const auto file = std::ranges::max_element(files_, {}, memory);
    const auto directory = std::ranges::max_element(directories_, {}, memory);
    if (file != files_.end() &&
        (directory == directories_.end() || memory(*file) > memory(*directory))) {
      Forget(files_, file->first);
    } else {
      Forget(directories_, directory->first);
    }
  }
}

DiskOperation::DiskOperation() : faults_(DiskFaults::Active()) {
  if (faults_ == nullptr) return;
  std::unique_lock lock(faults_->mutex_);
  faults_->changed_.wait(lock, [this] { return faults_->powered_; });
  ++faults_->operations_;
}

DiskOperation::~DiskOperation() {
  if (faults_ == nullptr) return;
  const std::scoped_lock lock(faults_->mutex_);
  faults_->LimitMemory();
  --faults_->operations_;
  if (!faults_->powered_) faults_->changed_.notify_all();
}

void DiskOperation::Succeeded() {
  if (!on_success_) return;
  const std::scoped_lock lock(faults_->mutex_);
  on_success_(*faults_);
}

std::string DiskOperation::NameOf(int fd) const {
  if (faults_ == nullptr) return {};
  std::error_code error;
  std::string name =
      std::filesystem::read_symlink(fmt::format("/proc/self/fd/{}", fd), error).string();
  return name.ends_with(" (deleted)") ? std::string() : name;
}

std::string DiskOperation::NameOf(const std::string& path) const {
  return faults_ == nullptr ? std::string() : CanonicalName(path);
}

bool DiskOperation::HasSpace(const std::string& name, std::uint64_t size) const {
  return faults_ == nullptr || !faults_->full() || size <= SizeOfName(name);
}

void DiskOperation::KeepOldBytes(const std::string& name, std::uint64_t offset,
                                 std::uint64_t length) {
  if (name.empty()) return;
  const std::uint64_t size = SizeOfName(name);
  std::unique_lock lock(faults_->mutex_);
  DiskFaults::Unsynced& file = faults_->files_[name];
  if (file.steps.empty()) {
    faults_->Charge(file, file.steps.emplace_back(UndoStep{.offset = size}));
  }
  const std::uint64_t end = std::min({offset + length, file.steps.front().offset, size});
  if (end <= offset) return;
  lock.unlock();
  const auto old = end - offset > DiskFaults::kMemoryMax ? std::nullopt
                                                         : BytesOfName(name, offset, end - offset);
  lock.lock();
  const auto found = faults_->files_.find(name);
  if (found == faults_->files_.end()) return;
  if (!old) {
    // What cannot be undone counts as written back, together with all that came before it.
    on_success_ = [name](DiskFaults& faults) { faults.Forget(faults.files_, name); };
    return;
  }
  // The log overwrites preallocated zeros, which need not be stored.
  UndoStep step{.kind = UndoKind::kWrite,
                .offset = offset,
                .length = old->size(),
                .bytes = old->substr(0, old->find_last_not_of('\0') + 1)};
  faults_->Charge(found->second, step);
  found->second.steps.insert(found->second.steps.begin() + 1, std::move(step));
}

bool DiskOperation::Write(const std::string& name, std::uint64_t offset, std::uint64_t length) {
  if (!HasSpace(name, offset + length)) return false;
  KeepOldBytes(name, offset, length);
  return true;
}

bool DiskOperation::DurableWrite(const std::string& name, std::uint64_t offset,
                                 const BufferChain& data) {
  if (!HasSpace(name, offset + data.size())) return false;
  if (name.empty()) return true;
  on_success_ = [name, offset, &data](DiskFaults& faults) {
    const auto found = faults.files_.find(name);
    if (found == faults.files_.end()) return;
    // Undoing the file's other writes must not undo this one, so it is repeated after them.
    UndoStep step{.kind = UndoKind::kWrite, .offset = offset, .bytes = data.ToString()};
    faults.Charge(found->second, found->second.steps.emplace_back(std::move(step)));
  };
  return true;
}

bool DiskOperation::Allocate(const std::string& name, std::uint64_t size) {
  if (!HasSpace(name, size)) return false;
  KeepOldBytes(name, 0, 0);
  return true;
}

void DiskOperation::Truncate(const std::string& name, std::uint64_t size) {
  if (!name.empty()) KeepOldBytes(name, size, SizeOfName(name));
}

void DiskOperation::Sync(const std::string& name) {
  if (name.empty()) return;
  on_success_ = [name](DiskFaults& faults) { faults.Forget(faults.files_, name); };
}

void DiskOperation::Create(const std::string& path) {
  if (faults_ == nullptr) return;
  std::vector<std::string> missing;
  for (std::string name = CanonicalName(path); name.starts_with('/') && !StatOfName(name);
       name = DirectoryOfName(name)) {
    missing.push_back(name);
  }
  on_success_ = [missing = std::move(missing)](DiskFaults& faults) {
    for (const std::string& name : missing) faults.AddEntry(name, {{UndoKind::kRemove, name}});
  };
}

bool DiskOperation::KeepFile(const std::string& name, std::vector<UndoStep>& steps) {
  const auto status = StatOfName(name);
  if (!status) return true;
  const auto size = static_cast<std::uint64_t>(status->st_size);
  if (!S_ISREG(status->st_mode) || size > DiskFaults::kKeptBytesMax) return false;
  std::optional<std::string> content = BytesOfName(name, 0, size);
  if (!content) return false;
  steps.push_back({.kind = UndoKind::kRecreate, .path = name, .bytes = std::move(*content)});
  const std::scoped_lock lock(faults_->mutex_);
  if (const auto file = faults_->files_.find(name); file != faults_->files_.end()) {
    for (const UndoStep& step : file->second.steps) steps.emplace_back(step).path = name;
  }
  return true;
}

void DiskOperation::Rename(const std::string& from, const std::string& to) {
  if (faults_ == nullptr) return;
  const std::string source = CanonicalName(from);
  const std::string target = CanonicalName(to);
  if (source == target) return;
  const auto status = StatOfName(source);
  std::vector<UndoStep> steps{{.kind = UndoKind::kRename, .path = target, .bytes = source}};
  const bool undoable = status && S_ISREG(status->st_mode) &&
                        DirectoryOfName(source) == DirectoryOfName(target) &&
                        KeepFile(target, steps);
  on_success_ = [source, target, undoable, steps = std::move(steps)](DiskFaults& faults) mutable {
    faults.ForgetTree(target);
    if (auto file = faults.files_.extract(source)) {
      file.key() = target;
      faults.files_.insert(std::move(file));
    }
    faults.ForgetTree(source);
    if (undoable) return faults.AddEntry(target, std::move(steps));
    faults.Forget(faults.directories_, DirectoryOfName(source));
    faults.Forget(faults.directories_, DirectoryOfName(target));
  };
}

void DiskOperation::Remove(const std::string& path) {
  if (faults_ == nullptr) return;
  const std::string name = CanonicalName(path);
  std::vector<UndoStep> steps;
  const bool undoable = KeepFile(name, steps);
  if (undoable && steps.empty()) return;
  on_success_ = [name, undoable, steps = std::move(steps)](DiskFaults& faults) mutable {
    faults.ForgetTree(name);
    if (undoable) return faults.AddEntry(name, std::move(steps));
    // A journaling file system writes a directory's changes back in order.
    faults.Forget(faults.directories_, DirectoryOfName(name));
  };
}

void DiskOperation::SyncDirectory(const std::string& path) {
  if (faults_ == nullptr) return;
  std::string name = CanonicalName(path);
  const std::scoped_lock lock(faults_->mutex_);
  on_success_ = [name = std::move(name), before = faults_->next_number_](DiskFaults& faults) {
    faults.SyncEntries(name, before);
  };
}

}  // namespace coterie::runtime
