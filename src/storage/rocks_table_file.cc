#include "storage/rocks_table_file.h"

#include <fcntl.h>

#include <atomic>
#include <cerrno>
#include <utility>
#include <vector>

#include "storage/rocks_stored_file.h"

namespace coterie::storage {
namespace {

std::uint64_t NextTableFileId() {
  static std::atomic<std::uint64_t> last = 0;
  return ++last;
}

TableFile::DescriptorPtr OpenTableDescriptor(const TableFile::KeysPtr& keys,
                                             const std::string& path) {
  auto file = RocksStoredFile::Open(keys.get(), path, O_RDONLY);
  if (!file) return nullptr;
  return std::move(*file);
}

}  // namespace

void DescriptorCache::Evict(std::uint64_t inode) {
  std::vector<TableFile::DescriptorPtr> evicted;  // are closed after the lock is released
  const std::scoped_lock lock(mutex_);
  open_.remove_if([&](const TableFile* file) {
    if (file->descriptor_->inode() != inode) return false;
    evicted.push_back(std::move(file->descriptor_));
    return true;
  });
}

TableFile::TableFile(std::shared_ptr<DescriptorCache> cache, KeysPtr keys, std::string name,
                     const RocksStoredFile& opened)
    : path(std::move(name)),
      size(opened.size()),
      id(NextTableFileId()),
      cache_(std::move(cache)),
      keys_(std::move(keys)),
      inode_(opened.inode()) {}

std::shared_ptr<TableFile> TableFile::Open(std::shared_ptr<DescriptorCache> cache, KeysPtr keys,
                                           std::string path) {
  DescriptorPtr descriptor = OpenTableDescriptor(keys, path);
  if (descriptor == nullptr) return nullptr;
  std::shared_ptr<TableFile> file(
      new TableFile(std::move(cache), std::move(keys), std::move(path), *descriptor));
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
  DescriptorPtr descriptor = OpenTableDescriptor(keys_, path);
  if (descriptor == nullptr) return nullptr;
  // Another engine may have been created in the same directory. A key rotation changes the inode.
  if ((keys_ == nullptr && descriptor->inode() != inode_) || descriptor->size() != size) {
    descriptor.reset();
    errno = ESTALE;
    return nullptr;
  }
  Cache(descriptor);
  return descriptor;
}

std::int64_t TableFile::Read(std::uint64_t offset, std::size_t bytes, char* out) const {
  const DescriptorPtr descriptor = Pin();
  return descriptor == nullptr ? -errno : descriptor->Read(offset, bytes, out);
}

}  // namespace coterie::storage
