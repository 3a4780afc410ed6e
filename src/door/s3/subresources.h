#pragma once

#include <string_view>

namespace coterie::door::s3 {

/// Whether a query parameter selects an operation of S3 or of Coterie, supported or not.
bool NamesSubresource(std::string_view name);

}  // namespace coterie::door::s3
