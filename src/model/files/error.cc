#include "model/files/error.h"

template class coterie::ErrorBox<coterie::files::FileError>;

namespace coterie::files {

std::unexpected<FileError> Refuse(Code code, std::string message) noexcept {
  return std::unexpected(FileError(code, std::move(message)));
}

}  // namespace coterie::files
