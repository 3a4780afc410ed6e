#pragma once

#include <string>
#include <vector>

#include "sql/catalog/names.h"

// The names of catalog Objects (objects.h) along a search path.

namespace coterie::sql {

/// What `name`, with or without a schema, means; null: the catalog has no such object. Built-in
/// objects are the caller's to find. A definition that is being stored records the result.
ObjectPtr LookUpObject(const CatalogNames& names, ObjectKind kind,
                       const std::vector<std::string>& name);
/// Whether its name alone means it.
bool IsObjectVisible(const CatalogNames& names, const catalog::Object& object);
/// Quoted, and with its schema unless it is visible.
std::string ShownObjectName(const CatalogNames& names, const catalog::Object& object);

/// The kind of catalog::Bindings::Name that records such an object.
std::string BindingKindOf(ObjectKind kind);

}  // namespace coterie::sql
