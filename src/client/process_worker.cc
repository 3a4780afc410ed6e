#include "client/process_worker.h"

#include <fmt/format.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <tuple>

namespace coterie::cli {

std::string WorkerInput(std::string_view task) { return fmt::format("{}\n{}", getpid(), task); }

Result<std::string> BecomeWorker() {
  constexpr int kBehindServers = 10;
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  prctl(PR_SET_NAME, "coterie-backup");
  std::ignore = nice(kBehindServers);
  std::string input;
  std::array<char, 4096> buffer{};
  for (ssize_t got = 0; (got = read(STDIN_FILENO, buffer.data(), buffer.size())) > 0;)
    input.append(buffer.data(), static_cast<std::size_t>(got));
  // The parent may have ended before the signal was set.
  const std::string parent = fmt::format("{}\n", getppid());
  if (!input.starts_with(parent))
    return Fail(ErrorCode::kInvalidArgument, "Only a node can start a worker.");
  return input.substr(parent.size());
}

}  // namespace coterie::cli
