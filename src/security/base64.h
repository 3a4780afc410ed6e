#pragma once

#include "base/base64.h"

namespace coterie::security {

using coterie::FromBase64;
using coterie::FromBase64Url;
using coterie::ToBase64;
using coterie::ToBase64Url;

}  // namespace coterie::security
