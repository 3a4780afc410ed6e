#include "runtime/real/direct_writer.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <bit>
#include <cerrno>

#include "base/buffer_allocator.h"

namespace coterie::runtime {
namespace {

/// Takes the next `size` bytes. Unless they are aligned and contiguous, they are copied to `copy`.
std::string_view TakeAligned(ChainReader& from, std::size_t size, MutableBuffer& copy) {
  const std::string_view first = from.Next(size);
  const bool aligned = reinterpret_cast<std::uintptr_t>(first.data()) % kBlockAlignment == 0;
  if (aligned && first.size() == size) return first;
  copy.Resize(0);
  // With powers of two, frames of all sizes reuse a few blocks.
  copy.Reserve(std::max(std::bit_ceil(size), MutableBuffer::kPooledBytesMin));
  copy.Append(first);
  while (copy.size() < size) copy.Append(from.Next(size - copy.size()));
  return copy.view();
}

}  // namespace

DirectWriter::~DirectWriter() {
  if (direct_ >= 0) ::close(direct_);
}

int DirectWriter::WriteAndSync(int fd, std::uint64_t offset, const BufferChain& data) {
  if (refused_ || data.empty()) return EINVAL;
  if (offset % kSectorBytes != 0 || data.size() % kSectorBytes != 0) return EINVAL;
  if (direct_ < 0) {
    // By its descriptor: the file's name may be another by now.
    direct_ = ::open(fmt::format("/proc/self/fd/{}", fd).c_str(), O_WRONLY | O_DIRECT | O_CLOEXEC);
    refused_ = direct_ < 0;
  }
  if (refused_) return EINVAL;
  MutableBuffer copy;
  for (ChainReader rest(data); rest.remaining() > 0; offset += kStepBytes) {
    const std::size_t size = std::min(rest.remaining(), kStepBytes);
    const int error = WriteAligned(offset, TakeAligned(rest, size, copy));
    if (error != 0) return error;
  }
  return 0;
}

int DirectWriter::WriteAligned(std::uint64_t offset, std::string_view data) {
  const iovec from{const_cast<char*>(data.data()), data.size()};
  ssize_t written = 0;
  do {
    written = ::pwritev2(direct_, &from, 1, static_cast<off_t>(offset), RWF_DSYNC);
  } while (written < 0 && errno == EINTR);
  if (written == static_cast<ssize_t>(data.size())) return 0;
  if (written < 0 && errno != EINVAL && errno != EOPNOTSUPP) return errno;
  // A device with larger sectors, say, or a write cut short: not again for this file.
  refused_ = true;
  return EINVAL;
}

}  // namespace coterie::runtime
