#include <fcntl.h>
#include <sys/uio.h>
#include <unistd.h>

#include <cerrno>
#include <system_error>
#include <utility>

#include "base/buffer_allocator.h"
#include "runtime/real/real_disk.h"
#include "runtime/real/system_error.h"

namespace coterie::runtime {
namespace {

std::unexpected<Error> ReaderFailure(int error, const char* call, const std::string& path) {
  return Fail(error == ENOENT ? ErrorCode::kNotFound : CodeOfErrno(error, ErrorCode::kIo),
              path + ": " + call + ": " + std::generic_category().message(error));
}

bool SuitsDirectRead(std::uint64_t offset, std::span<char> into) {
  constexpr std::size_t kBytesMin = 256u << 10;
  const auto address = reinterpret_cast<std::uintptr_t>(into.data());
  return into.size() >= kBytesMin && (offset | address | into.size()) % kBlockAlignment == 0;
}

class RealFileReader final : public FileReader {
 public:
  RealFileReader(int fd, std::string path) : fd_(fd), path_(std::move(path)) {}
  RealFileReader(const RealFileReader&) = delete;
  ~RealFileReader() override { ::close(fd_); }

  Result<std::size_t> Read(std::uint64_t offset, std::span<char> into) override {
    std::size_t done = 0;
    // Filling the page cache and copying from it costs more CPU time than the read itself.
    if (SuitsDirectRead(offset, into) && IsUncached(offset + into.size() / 2))
      done = ReadDirectly(offset, into);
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
  /// The kernel may load this one page. A range that is read a second time then enters the cache.
  bool IsUncached(std::uint64_t offset) const {
    (void)::posix_fadvise(fd_, 0, 0, POSIX_FADV_RANDOM);
    char byte = 0;
    const iovec into{&byte, 1};
    return ::preadv2(fd_, &into, 1, static_cast<off_t>(offset), RWF_NOWAIT) < 0 && errno == EAGAIN;
  }
  /// Returns how much it has read. The ordinary read of the rest reports any error.
  std::size_t ReadDirectly(std::uint64_t offset, std::span<char> into) const {
    if (::fcntl(fd_, F_SETFL, O_DIRECT) != 0) return 0;
    const ssize_t n = ::pread(fd_, into.data(), into.size(), static_cast<off_t>(offset));
    (void)::fcntl(fd_, F_SETFL, 0);
    return n < 0 ? 0 : static_cast<std::size_t>(n);
  }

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
