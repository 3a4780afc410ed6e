#include "client/process_capture.h"

#include <fmt/format.h>
#include <signal.h>
#include <spawn.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <iterator>
#include <system_error>

namespace coterie::cli {
namespace {

std::unexpected<Error> SpawnFailure(int error) {
  return Fail(ErrorCode::kIo,
              fmt::format("starting a process: {}", std::generic_category().message(error)));
}

std::string TailOfDescriptor(int descriptor, std::size_t bytes_max) {
  struct stat found{};
  if (fstat(descriptor, &found) != 0) return "";
  std::string tail(std::min(static_cast<std::size_t>(found.st_size), bytes_max), '\0');
  const ssize_t got = pread(descriptor, tail.data(), tail.size(), found.st_size - std::ssize(tail));
  tail.resize(static_cast<std::size_t>(std::max<ssize_t>(got, 0)));
  return tail;
}

/// Returns 0 or an errno. Unlike fork, posix_spawn does not copy the page tables of a large node.
int SpawnSelf(int* pid, const std::array<int, 3>& files, char* const* argv) {
  std::vector<char*> environment;
  for (char** entry = environ; *entry != nullptr; ++entry) {
    if (!std::string_view(*entry).starts_with("COTERIE_")) environment.push_back(*entry);
  }
  environment.push_back(nullptr);

  posix_spawn_file_actions_t actions;
  posix_spawn_file_actions_init(&actions);
  for (std::size_t i = 0; i < files.size(); ++i)
    posix_spawn_file_actions_adddup2(&actions, files[i], static_cast<int>(i));
  posix_spawn_file_actions_addclosefrom_np(&actions, static_cast<int>(files.size()));
  sigset_t none;
  sigemptyset(&none);
  posix_spawnattr_t attributes;
  posix_spawnattr_init(&attributes);
  posix_spawnattr_setsigmask(&attributes, &none);
  posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK);
  // This path is the running program even after an upgrade has replaced its file.
  const int error =
      posix_spawn(pid, "/proc/self/exe", &actions, &attributes, argv, environment.data());
  posix_spawnattr_destroy(&attributes);
  posix_spawn_file_actions_destroy(&actions);
  return error;
}

}  // namespace

Result<std::unique_ptr<CapturedProcess>> CapturedProcess::Start(std::vector<std::string> arguments,
                                                                std::string_view input) {
  std::unique_ptr<CapturedProcess> child(new CapturedProcess());
  for (int& file : child->files_) {
    file = memfd_create("coterie", MFD_CLOEXEC);
    if (file < 0) return SpawnFailure(errno);
  }
  if (pwrite(child->files_[STDIN_FILENO], input.data(), input.size(), 0) != std::ssize(input))
    return SpawnFailure(errno);
  arguments.insert(arguments.begin(), "coterie");
  std::vector<char*> argv;
  argv.reserve(arguments.size() + 1);
  for (std::string& argument : arguments) argv.push_back(argument.data());
  argv.push_back(nullptr);
  int pid = 0;
  if (const int error = SpawnSelf(&pid, child->files_, argv.data()); error != 0)
    return SpawnFailure(error);
  child->pid_ = pid;
  return child;
}

CapturedProcess::~CapturedProcess() {
  Terminate(/*force=*/false);
  for (const int file : files_) {
    if (file >= 0) close(file);
  }
}

bool CapturedProcess::IsRunning() {
  // An error means that ReapChildren has collected it.
  if (pid_ != 0 && waitpid(pid_, nullptr, WNOHANG) != 0) pid_ = 0;
  return pid_ != 0;
}

void CapturedProcess::Terminate(bool force) {
  if (IsRunning()) kill(pid_, force ? SIGKILL : SIGTERM);
}

std::string CapturedProcess::Output(std::size_t bytes_max) const {
  return TailOfDescriptor(files_[STDOUT_FILENO], bytes_max);
}

std::string CapturedProcess::Errors(std::size_t bytes_max) const {
  return TailOfDescriptor(files_[STDERR_FILENO], bytes_max);
}

}  // namespace coterie::cli
