#pragma once

#include "sql/catalog/catalog.h"

namespace coterie::sql {

struct BodyEffects {
  bool has_effects = false;  ///< see Binder::has_effects
  bool calls_redis = false;
};
/// What the text of a SQL function of one statement says. Nothing for any other function.
BodyEffects EffectsOfOnlyStatement(const catalog::Function& function, const Catalog& catalog);

}  // namespace coterie::sql
