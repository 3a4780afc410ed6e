#pragma once

#include <string>

#include "backup/manifest.h"
#include "client/json.h"

namespace coterie::cli {

// What a backup is, for people and programs. `dir`: where it is.

Json ToJson(const BackupManifest& manifest, const std::string& dir);
std::string ToText(const BackupManifest& manifest, const std::string& dir);

}  // namespace coterie::cli
