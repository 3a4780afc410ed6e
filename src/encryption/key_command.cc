#include "encryption/key_command.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <optional>
#include <string_view>
#include <system_error>

namespace coterie::encryption {
namespace {

constexpr int kCommandPollMs = 10;

std::unexpected<Error> CommandFailure(std::string_view how) {
  return Fail(ErrorCode::kEncryptionKey, fmt::format("The key command {}.", how));
}

/// In a process group of its own, so that a timeout ends its children too. Returns an errno.
int SpawnShell(const std::string& command, int output, pid_t& pid) {
  posix_spawn_file_actions_t actions;
  posix_spawn_file_actions_init(&actions);
  posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO);
  posix_spawn_file_actions_addopen(&actions, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
  posix_spawnattr_t attributes;
  posix_spawnattr_init(&attributes);
  sigset_t signals;
  sigemptyset(&signals);
  posix_spawnattr_setsigmask(&attributes, &signals);
  sigaddset(&signals, SIGPIPE);
  posix_spawnattr_setsigdefault(&attributes, &signals);
  posix_spawnattr_setflags(&attributes,
                           POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF | POSIX_SPAWN_SETPGROUP);
  std::array<std::string, 3> words = {"sh", "-c", command};
  const std::array<char*, 4> argv = {words[0].data(), words[1].data(), words[2].data(), nullptr};
  const int error = posix_spawn(&pid, "/bin/sh", &actions, &attributes, argv.data(), environ);
  posix_spawnattr_destroy(&attributes);
  posix_spawn_file_actions_destroy(&actions);
  return error;
}

/// Appends what can be read now, up to just above the limit. False: the pipe has ended.
bool ReadAvailable(int fd, std::string& text) {
  std::array<char, 4096> buffer{};
  while (text.size() <= kKeyTextBytesMax) {
    const ssize_t count = ::read(fd, buffer.data(), buffer.size());
    if (count <= 0) return count < 0;
    text.append(buffer.data(), static_cast<std::size_t>(count));
  }
  return true;
}

// It waits for the process and not for the pipe's end: the command may leave an agent running.
Result<std::string> CollectOutput(pid_t pid, int fd, Duration timeout) {
  const auto deadline = std::chrono::steady_clock::now() + timeout;
  std::string text;
  for (;;) {
    int status = 0;
    const pid_t ended = ::waitpid(pid, &status, WNOHANG);
    const bool open = ReadAvailable(fd, text);
    const bool too_long = text.size() > kKeyTextBytesMax;
    if (ended == 0 && !too_long && std::chrono::steady_clock::now() < deadline) {
      pollfd readable{.fd = open ? fd : -1, .events = POLLIN, .revents = 0};
      ::poll(&readable, 1, kCommandPollMs);
      continue;
    }
    if (ended == 0) {
      ::kill(-pid, SIGKILL);
      ::waitpid(pid, &status, 0);
    }
    if (too_long) return CommandFailure("printed more than 64 KiB");
    if (ended == 0) return CommandFailure(fmt::format("did not end within {} s", timeout / 1s));
    if (ended < 0 || !WIFEXITED(status)) return CommandFailure("was killed");
    if (WEXITSTATUS(status) == 0) return text;
    return CommandFailure(fmt::format("exited with code {}", WEXITSTATUS(status)));
  }
}

}  // namespace

Result<std::string> RunKeyCommand(const std::string& command, Duration timeout) {
  const auto not_started = [](int error) {
    return CommandFailure("cannot be started: " + std::generic_category().message(error));
  };
  std::array<int, 2> ends{};
  if (::pipe2(ends.data(), O_CLOEXEC) != 0) return not_started(errno);
  ::fcntl(ends[0], F_SETFL, O_NONBLOCK);
  pid_t pid = 0;
  const int error = SpawnShell(command, ends[1], pid);
  ::close(ends[1]);
  Result<std::string> text = error != 0 ? not_started(error) : CollectOutput(pid, ends[0], timeout);
  ::close(ends[0]);
  return text;
}

}  // namespace coterie::encryption
