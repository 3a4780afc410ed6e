#include "storage/table_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <utility>

namespace coterie::storage {
namespace {

std::uint64_t NextTableFileId() {
  static std::atomic<std::uint64_t> last = 0;
  return ++last;
}

TableFile::DescriptorPtr OpenTableDescriptor(const std::string& path, struct stat& about) {
  const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) return nullptr;
  auto descriptor = std::make_shared<const TableFile::Descriptor>(fd);
  return ::fstat(fd, &about) == 0 ? descriptor : nullptr;
}

}  // namespace

TableFile::Descriptor::~Descriptor() { ::close(fd); }

TableFile::TableFile(std::shared_ptr<DescriptorCache> cache, std::string name, std::uint64_t bytes,
                     std::uint64_t inode)
    : path(std::move(name)),
      size(bytes),
      id(NextTableFileId()),
      cache_(std::move(cache)),
      inode_(inode) {}

std::shared_ptr<TableFile> TableFile::Open(std::shared_ptr<DescriptorCache> cache,
                                           std::string path) {
  struct stat about{};
  DescriptorPtr descriptor = OpenTableDescriptor(path, about);
  if (descriptor == nullptr) return nullptr;
  std::shared_ptr<TableFile> file(new TableFile(
      std::move(cache), std::move(path), static_cast<std::uint64_t>(about.st_size), about.st_ino));
  file->Cache(std::move(descriptor));
  return file;
}

TableFile::~TableFile() {
  const std::scoped_lock lock(cache_->mutex_);
  if (descriptor_ != nullptr) cache_->open_.erase(place_);
}

void TableFile::Cache(DescriptorPtr descriptor) const {
  DescriptorPtr evicted;  // is closed after the lock is released
  const std::scoped_lock lock(cache_->mutex_);
  if (descriptor_ != nullptr) return;  // another thread has opened it too
  std::list<const TableFile*>& open = cache_->open_;
  descriptor_ = std::move(descriptor);
  place_ = open.insert(open.end(), this);
  if (open.size() <= cache_->capacity_) return;
  evicted = std::move(open.front()->descriptor_);
  open.pop_front();
}

TableFile::DescriptorPtr TableFile::Pin() const {
  {
    const std::scoped_lock lock(cache_->mutex_);
    if (descriptor_ != nullptr) {
      cache_->open_.splice(cache_->open_.end(), cache_->open_, place_);
      return descriptor_;
    }
  }
  struct stat about{};
  DescriptorPtr descriptor = OpenTableDescriptor(path, about);
  if (descriptor == nullptr) return nullptr;
  // Another engine may have been created in the same directory.
  if (about.st_ino != inode_ || std::cmp_not_equal(about.st_size, size)) {
    descriptor.reset();
    errno = ESTALE;
    return nullptr;
  }
  Cache(descriptor);
  return descriptor;
}

std::int64_t TableFile::Read(std::uint64_t offset, std::size_t bytes, char* out) const {
  const DescriptorPtr descriptor = Pin();
  if (descriptor == nullptr) return -errno;
  std::size_t done = 0;
  while (done < bytes) {
    const ssize_t read =
        ::pread(descriptor->fd, out + done, bytes - done, static_cast<off_t>(offset + done));
    if (read == 0) break;
    if (read < 0 && errno != EINTR) return -errno;
    if (read > 0) done += static_cast<std::size_t>(read);
  }
  return static_cast<std::int64_t>(done);
}

}  // namespace coterie::storage
