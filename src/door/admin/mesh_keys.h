#pragma once

#include "door/admin/call.h"

namespace coterie::door::admin {

Handler ListMeshKeys, GetMeshKey, ChangeMeshKey;

}  // namespace coterie::door::admin
