#pragma once

#include "coterie/sql.pb.h"

namespace coterie::sql {

struct BodyEffects {
  bool writes = false;  ///< it changes or locks rows, or calls redis()
  bool calls_redis = false;
};
/// What the text of a SQL function of one statement says. Nothing for any other function.
BodyEffects EffectsOfOnlyStatement(const catalog::Function& function);

}  // namespace coterie::sql
