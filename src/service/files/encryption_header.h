#pragma once

#include <string_view>

namespace coterie::files {

/// An object that was written while every node encrypted its files has this header.
inline constexpr std::string_view kEncryptionHeader = "x-amz-server-side-encryption";
inline constexpr std::string_view kAes256 = "AES256";

}  // namespace coterie::files
