#pragma once

#include <string>

#include "base/status.h"

namespace coterie::cli {

/// A JSON or YAML file without its BOM; "-" is standard input. Errors: those of ReadTextFile.
Result<std::string> ReadDefinitionFile(const std::string& path);

/// `error` with "line 3: ..." of Json::Parse or ParseYaml turned into "order.json:3: ...".
Error InFile(const std::string& path, Error error);

}  // namespace coterie::cli
