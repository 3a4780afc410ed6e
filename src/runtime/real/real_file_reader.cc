#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <system_error>
#include <utility>

#include "runtime/real/real_disk.h"
#include "runtime/real/system_error.h"

namespace coterie::runtime {
namespace {

std::unexpected<Error> ReaderFailure(int error, const char* call, const std::string& path) {
  return Fail(error == ENOENT ? ErrorCode::kNotFound : CodeOfErrno(error, ErrorCode::kIo),
              path + ": " + call + ": " + std::generic_category().message(error));
}

class RealFileReader final : public FileReader {
 public:
  RealFileReader(int fd, std::string path) : fd_(fd), path_(std::move(path)) {}
  RealFileReader(const RealFileReader&) = delete;
  ~RealFileReader() override { ::close(fd_); }

  Result<std::size_t> Read(std::uint64_t offset, std::span<char> into) override {
    std::size_t done = 0;
    while (done < into.size()) {
      const ssize_t n =
          ::pread(fd_, into.data() + done, into.size() - done, static_cast<off_t>(offset + done));
      if (n < 0 && errno == EINTR) continue;
      if (n < 0) return ReaderFailure(errno, "pread", path_);
      if (n == 0) break;
      done += static_cast<std::size_t>(n);
    }
    return done;
  }
  void WillRead(std::uint64_t offset, std::size_t size) override {
    (void)::posix_fadvise(fd_, static_cast<off_t>(offset), static_cast<off_t>(size),
                          POSIX_FADV_WILLNEED);
  }

 private:
  const int fd_;
  const std::string path_;
};

}  // namespace

FileOpener RealDisk::BlockingOpener() {
  return [](const std::string& path) -> Result<std::unique_ptr<FileReader>> {
    const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
    if (fd < 0) return ReaderFailure(errno, "open", path);
    return std::make_unique<RealFileReader>(fd, path);
  };
}

}  // namespace coterie::runtime
