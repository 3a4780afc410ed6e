// The functions that list rows of system tables (COT_ROW_SOURCES) and session functions
// (COT_SESSION_FUNCTIONS). Each is defined beside the code that it lists.
COT_ROW_SOURCES(CommonRowSources)
COT_ROW_SOURCES(PrivilegeRowSources)
COT_ROW_SOURCES(RoutineRowSources)
COT_ROW_SOURCES(TableRowSources)
COT_ROW_SOURCES(TriggerRowSources)
COT_ROW_SOURCES(TypeRowSources)

COT_SESSION_FUNCTIONS(SessionFunctions)
COT_SESSION_FUNCTIONS(CatalogFunctions)
COT_SESSION_FUNCTIONS(SequenceFunctions)
COT_SESSION_FUNCTIONS(SharedFunctions)
COT_SESSION_FUNCTIONS(PrivilegeCatalogFunctions)
COT_SESSION_FUNCTIONS(RoutineCatalogFunctions)
COT_SESSION_FUNCTIONS(TableCatalogFunctions)
COT_SESSION_FUNCTIONS(TriggerCatalogFunctions)
COT_SESSION_FUNCTIONS(TypeCatalogFunctions)
