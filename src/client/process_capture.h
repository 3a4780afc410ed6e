#pragma once

#include <array>
#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"

namespace coterie::cli {

/// A child that runs this program, and whose input and output are only in memory. It inherits no
/// other descriptor and no COTERIE_ variable. Destroying this sends it SIGTERM if it still runs.
class CapturedProcess {
 public:
  /// `input` is its standard input. Blocks until the program is loaded. Error kIo.
  static Result<std::unique_ptr<CapturedProcess>> Start(std::vector<std::string> arguments,
                                                        std::string_view input);
  CapturedProcess(const CapturedProcess&) = delete;
  CapturedProcess& operator=(const CapturedProcess&) = delete;
  ~CapturedProcess();

  // None of these blocks.
  bool IsRunning();
  /// Sends SIGTERM, or SIGKILL if `force`, unless it has ended.
  void Terminate(bool force);
  /// The last `bytes_max` bytes of its standard output so far.
  std::string Output(std::size_t bytes_max) const;
  /// The same of its standard error.
  std::string Errors(std::size_t bytes_max) const;

 private:
  CapturedProcess() = default;

  int pid_ = 0;                           // 0: it has ended
  std::array<int, 3> files_{-1, -1, -1};  // by the child's descriptor
};

}  // namespace coterie::cli
