#pragma once

#include <string>

#include "sql/catalog/names.h"

// The names of catalog Objects (objects.h) along a search path.

namespace coterie::sql {

/// Whether its name alone means it.
bool IsObjectVisible(const CatalogNames& names, const catalog::Object& object);
/// Quoted, and with its schema unless it is visible.
std::string ShownObjectName(const CatalogNames& names, const catalog::Object& object);

/// The kind of catalog::Bindings::Name that records such an object.
std::string BindingKindOf(ObjectKind kind);

}  // namespace coterie::sql
