#pragma once

#include <string>
#include <string_view>

namespace coterie::keyspace {

/// What people see for a section title or row name of an Explanation. The names themselves identify
/// sections and rows in JSON output, so they never change.
std::string LabelOf(std::string_view name);

}  // namespace coterie::keyspace
