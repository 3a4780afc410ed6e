#include "health/encryption_text.h"

#include <fmt/format.h>

#include <cstdint>

namespace coterie::cli {

std::string EncryptionText(const Json& encryption) {
  constexpr std::int64_t kDaySeconds = 86'400;
  const std::string& state = encryption["state"].Text();
  if (encryption.IsNull() || state == "off") return "not encrypted; it has no key";
  std::string text;
  if (state == "encrypted") {
    text = fmt::format("encrypted; master key {}, data key {} ({} d old)",
                       encryption["master_key"].Text(), encryption["data_key"].Text(),
                       encryption["data_key_age_s"].Int() / kDaySeconds);
  } else {
    text = fmt::format("rewriting files, {} % done, {} files ({:.1f} MiB) left; master key {}",
                       encryption["percent"].Int(), encryption["pending_files"].Int(),
                       static_cast<double>(encryption["pending_bytes"].Int()) / (1 << 20),
                       encryption["master_key"].Text());
  }
  if (!encryption["error"].IsNull()) text += "; last error: " + encryption["error"].Text();
  return text;
}

}  // namespace coterie::cli
