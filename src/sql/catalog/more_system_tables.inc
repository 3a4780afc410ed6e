// Further tables and views of pg_catalog, in the form of system_tables.inc.
COT_SYSTEM_TABLE(coterie_outdated_objects, 12900, 12,
  "schemaname:19 objectname:19 kind:25 partname:19 reason:25 detail:25")
COT_SYSTEM_TABLE(pg_available_extension_versions, 12085, 11,
  "name:19 version:25 installed:16 superuser:16 trusted:16 relocatable:16 schema:19 "
  "requires:1003 comment:25")
COT_SYSTEM_TABLE(pg_available_extensions, 12081, 11,
  "name:19 default_version:25 installed_version:25 comment:25")
COT_SYSTEM_TABLE(pg_statistic_ext_data, 3429, 11,
  "stxoid:26! stxdinherit:16! stxdndistinct:3361 stxddependencies:3402 stxdmcv:5017 "
  "stxdexpr:10028")
COT_SYSTEM_TABLE(pg_publication_tables, 12068, 11,
  "pubname:19 schemaname:19 tablename:19 attnames:1003 rowfilter:25")
COT_SYSTEM_TABLE(pg_replication_origin, 6000, 11,
  "roident:26! roname:25!")
COT_SYSTEM_TABLE(pg_timezone_abbrevs, 12122, 11,
  "abbrev:25 utc_offset:1186 is_dst:16")
COT_SYSTEM_TABLE(pg_timezone_names, 12126, 11,
  "name:25 abbrev:25 utc_offset:1186 is_dst:16")
