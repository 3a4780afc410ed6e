#pragma once

#include "sql/types/type_methods.h"

// The types of extensions, for MethodsOfExtensionType.

namespace coterie::sql {

extern const TypeMethods kCitextMethods;
extern const TypeMethods kHstoreMethods;
extern const TypeMethods kLtreeMethods;
extern const TypeMethods kLqueryMethods;
extern const TypeMethods kLtxtqueryMethods;
extern const TypeMethods kVectorMethods;

}  // namespace coterie::sql
