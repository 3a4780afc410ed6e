#include <utility>

#include "runtime/sim/sim_disk.h"

namespace coterie::runtime {
namespace {

class SimFileReader final : public FileReader {
 public:
  explicit SimFileReader(DiskImage::InodePtr inode) : inode_(std::move(inode)) {}
  Result<std::size_t> Read(std::uint64_t offset, std::span<char> into) override {
    return inode_->Read(offset, into.size()).copy(into.data(), into.size());
  }

 private:
  const DiskImage::InodePtr inode_;
};

}  // namespace

FileOpener SimDisk::BlockingOpener() {
  return [image = &image_](const std::string& path) -> Result<std::unique_ptr<FileReader>> {
    const DiskImage::InodePtr* const found = image->Find(DiskImage::Normalize(path));
    if (found == nullptr) return Fail(ErrorCode::kNotFound, path);
    return std::make_unique<SimFileReader>(*found);
  };
}

}  // namespace coterie::runtime
