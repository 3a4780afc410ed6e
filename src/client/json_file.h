#pragma once

#include <string>

#include "base/status.h"

namespace coterie::cli {

/// A JSON or YAML file without its BOM; "-" is standard input. Errors: those of ReadTextFile.
Result<std::string> ReadDefinitionFile(const std::string& path);

/// Puts the file's name before a syntax error of Json::Parse or ParseYaml. "line 3: ..." becomes
/// "order.yaml:3: ...".
Error InFile(const std::string& path, Error error);

}  // namespace coterie::cli
