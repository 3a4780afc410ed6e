// The tables and views of pg_catalog that there are, with PostgreSQL 15's own numbers:
// COT_SYSTEM_TABLE(name, oid, since, "column:type column:type! ..."), where ! is NOT NULL.
COT_SYSTEM_TABLE(pg_aggregate, 2600, 10,
  "aggfnoid:24! aggkind:18! aggnumdirectargs:21! aggtransfn:24! aggfinalfn:24! "
  "aggcombinefn:24! aggserialfn:24! aggdeserialfn:24! aggmtransfn:24! aggminvtransfn:24! "
  "aggmfinalfn:24! aggfinalextra:16! aggmfinalextra:16! aggfinalmodify:18! "
  "aggmfinalmodify:18! aggsortop:26! aggtranstype:26! aggtransspace:23! aggmtranstype:26! "
  "aggmtransspace:23! agginitval:25 aggminitval:25")
COT_SYSTEM_TABLE(pg_am, 2601, 10,
  "oid:26! amname:19! amhandler:24! amtype:18!")
COT_SYSTEM_TABLE(pg_amop, 2602, 10,
  "oid:26! amopfamily:26! amoplefttype:26! amoprighttype:26! amopstrategy:21! "
  "amoppurpose:18! amopopr:26! amopmethod:26! amopsortfamily:26!")
COT_SYSTEM_TABLE(pg_amproc, 2603, 10,
  "oid:26! amprocfamily:26! amproclefttype:26! amprocrighttype:26! amprocnum:21! amproc:24!")
COT_SYSTEM_TABLE(pg_attrdef, 2604, 10,
  "oid:26! adrelid:26! adnum:21! adbin:194!")
COT_SYSTEM_TABLE(pg_attribute, 1249, 10,
  "attrelid:26! attname:19! atttypid:26! attstattarget:23! attlen:21! attnum:21! "
  "attndims:23! attcacheoff:23! atttypmod:23! attbyval:16! attalign:18! attstorage:18! "
  "attcompression:18! attnotnull:16! atthasdef:16! atthasmissing:16! attidentity:18! "
  "attgenerated:18! attisdropped:16! attislocal:16! attinhcount:23! attcollation:26! "
  "attacl:1034 attoptions:1009 attfdwoptions:1009 attmissingval:2277")
COT_SYSTEM_TABLE(pg_auth_members, 1261, 10,
  "roleid:26! member:26! grantor:26! admin_option:16!")
COT_SYSTEM_TABLE(pg_authid, 1260, 10,
  "oid:26! rolname:19! rolsuper:16! rolinherit:16! rolcreaterole:16! rolcreatedb:16! "
  "rolcanlogin:16! rolreplication:16! rolbypassrls:16! rolconnlimit:23! rolpassword:25 "
  "rolvaliduntil:1184")
COT_SYSTEM_TABLE(pg_cast, 2605, 10,
  "oid:26! castsource:26! casttarget:26! castfunc:26! castcontext:18! castmethod:18!")
COT_SYSTEM_TABLE(pg_class, 1259, 10,
  "oid:26! relname:19! relnamespace:26! reltype:26! reloftype:26! relowner:26! relam:26! "
  "relfilenode:26! reltablespace:26! relpages:23! reltuples:700! relallvisible:23! "
  "reltoastrelid:26! relhasindex:16! relisshared:16! relpersistence:18! relkind:18! "
  "relnatts:21! relchecks:21! relhasrules:16! relhastriggers:16! relhassubclass:16! "
  "relrowsecurity:16! relforcerowsecurity:16! relispopulated:16! relreplident:18! "
  "relispartition:16! relrewrite:26! relfrozenxid:28! relminmxid:28! relacl:1034 "
  "reloptions:1009 relpartbound:194")
COT_SYSTEM_TABLE(pg_collation, 3456, 10,
  "oid:26! collname:19! collnamespace:26! collowner:26! collprovider:18! "
  "collisdeterministic:16! collencoding:23! collcollate:25 collctype:25 colliculocale:25 "
  "collversion:25")
COT_SYSTEM_TABLE(pg_constraint, 2606, 10,
  "oid:26! conname:19! connamespace:26! contype:18! condeferrable:16! condeferred:16! "
  "convalidated:16! conrelid:26! contypid:26! conindid:26! conparentid:26! confrelid:26! "
  "confupdtype:18! confdeltype:18! confmatchtype:18! conislocal:16! coninhcount:23! "
  "connoinherit:16! conkey:1005 confkey:1005 conpfeqop:1028 conppeqop:1028 conffeqop:1028 "
  "confdelsetcols:1005 conexclop:1028 conbin:194")
COT_SYSTEM_TABLE(pg_conversion, 2607, 10,
  "oid:26! conname:19! connamespace:26! conowner:26! conforencoding:23! contoencoding:23! "
  "conproc:24! condefault:16!")
COT_SYSTEM_TABLE(pg_cursors, 12077, 10,
  "name:25 statement:25 is_holdable:16 is_binary:16 is_scrollable:16 creation_time:1184")
COT_SYSTEM_TABLE(pg_database, 1262, 10,
  "oid:26! datname:19! datdba:26! encoding:23! datlocprovider:18! datistemplate:16! "
  "datallowconn:16! datconnlimit:23! datfrozenxid:28! datminmxid:28! dattablespace:26! "
  "datcollate:25! datctype:25! daticulocale:25 datcollversion:25 datacl:1034")
COT_SYSTEM_TABLE(pg_db_role_setting, 2964, 10,
  "setdatabase:26! setrole:26! setconfig:1009")
COT_SYSTEM_TABLE(pg_default_acl, 826, 10,
  "oid:26! defaclrole:26! defaclnamespace:26! defaclobjtype:18! defaclacl:1034!")
COT_SYSTEM_TABLE(pg_depend, 2608, 10,
  "classid:26! objid:26! objsubid:23! refclassid:26! refobjid:26! refobjsubid:23! deptype:18!")
COT_SYSTEM_TABLE(pg_description, 2609, 10,
  "objoid:26! classoid:26! objsubid:23! description:25!")
COT_SYSTEM_TABLE(pg_enum, 3501, 10,
  "oid:26! enumtypid:26! enumsortorder:700! enumlabel:19!")
COT_SYSTEM_TABLE(pg_event_trigger, 3466, 10,
  "oid:26! evtname:19! evtevent:19! evtowner:26! evtfoid:26! evtenabled:18! evttags:1009")
COT_SYSTEM_TABLE(pg_extension, 3079, 10,
  "oid:26! extname:19! extowner:26! extnamespace:26! extrelocatable:16! extversion:25! "
  "extconfig:1028 extcondition:1009")
COT_SYSTEM_TABLE(pg_foreign_data_wrapper, 2328, 10,
  "oid:26! fdwname:19! fdwowner:26! fdwhandler:26! fdwvalidator:26! fdwacl:1034 "
  "fdwoptions:1009")
COT_SYSTEM_TABLE(pg_foreign_server, 1417, 10,
  "oid:26! srvname:19! srvowner:26! srvfdw:26! srvtype:25 srvversion:25 srvacl:1034 "
  "srvoptions:1009")
COT_SYSTEM_TABLE(pg_foreign_table, 3118, 10,
  "ftrelid:26! ftserver:26! ftoptions:1009")
COT_SYSTEM_TABLE(pg_group, 12010, 10,
  "groname:19 grosysid:26 grolist:1028")
COT_SYSTEM_TABLE(pg_index, 2610, 10,
  "indexrelid:26! indrelid:26! indnatts:21! indnkeyatts:21! indisunique:16! "
  "indnullsnotdistinct:16! indisprimary:16! indisexclusion:16! indimmediate:16! "
  "indisclustered:16! indisvalid:16! indcheckxmin:16! indisready:16! indislive:16! "
  "indisreplident:16! indkey:22! indcollation:30! indclass:30! indoption:22! indexprs:194 "
  "indpred:194")
COT_SYSTEM_TABLE(pg_indexes, 12043, 10,
  "schemaname:19 tablename:19 indexname:19 tablespace:19 indexdef:25")
COT_SYSTEM_TABLE(pg_inherits, 2611, 10,
  "inhrelid:26! inhparent:26! inhseqno:23! inhdetachpending:16!")
COT_SYSTEM_TABLE(pg_init_privs, 3394, 10,
  "objoid:26! classoid:26! objsubid:23! privtype:18! initprivs:1034!")
COT_SYSTEM_TABLE(pg_language, 2612, 10,
  "oid:26! lanname:19! lanowner:26! lanispl:16! lanpltrusted:16! lanplcallfoid:26! "
  "laninline:26! lanvalidator:26! lanacl:1034")
COT_SYSTEM_TABLE(pg_largeobject, 2613, 10,
  "loid:26! pageno:23! data:17!")
COT_SYSTEM_TABLE(pg_largeobject_metadata, 2995, 10,
  "oid:26! lomowner:26! lomacl:1034")
COT_SYSTEM_TABLE(pg_matviews, 12038, 10,
  "schemaname:19 matviewname:19 matviewowner:19 tablespace:19 hasindexes:16 ispopulated:16 "
  "definition:25")
COT_SYSTEM_TABLE(pg_namespace, 2615, 10,
  "oid:26! nspname:19! nspowner:26! nspacl:1034")
COT_SYSTEM_TABLE(pg_opclass, 2616, 10,
  "oid:26! opcmethod:26! opcname:19! opcnamespace:26! opcowner:26! opcfamily:26! "
  "opcintype:26! opcdefault:16! opckeytype:26!")
COT_SYSTEM_TABLE(pg_operator, 2617, 10,
  "oid:26! oprname:19! oprnamespace:26! oprowner:26! oprkind:18! oprcanmerge:16! "
  "oprcanhash:16! oprleft:26! oprright:26! oprresult:26! oprcom:26! oprnegate:26! "
  "oprcode:24! oprrest:24! oprjoin:24!")
COT_SYSTEM_TABLE(pg_opfamily, 2753, 10,
  "oid:26! opfmethod:26! opfname:19! opfnamespace:26! opfowner:26!")
COT_SYSTEM_TABLE(pg_parameter_acl, 6243, 10,
  "oid:26! parname:25! paracl:1034")
COT_SYSTEM_TABLE(pg_partitioned_table, 3350, 10,
  "partrelid:26! partstrat:18! partnatts:21! partdefid:26! partattrs:22! partclass:30! "
  "partcollation:30! partexprs:194")
COT_SYSTEM_TABLE(pg_policies, 12018, 10,
  "schemaname:19 tablename:19 policyname:19 permissive:25 roles:1003 cmd:25 qual:25 "
  "with_check:25")
COT_SYSTEM_TABLE(pg_policy, 3256, 10,
  "oid:26! polname:19! polrelid:26! polcmd:18! polpermissive:16! polroles:1028! polqual:194 "
  "polwithcheck:194")
COT_SYSTEM_TABLE(pg_prepared_xacts, 12090, 10,
  "transaction:28 gid:25 prepared:1184 owner:19 database:19")
COT_SYSTEM_TABLE(pg_proc, 1255, 10,
  "oid:26! proname:19! pronamespace:26! proowner:26! prolang:26! procost:700! prorows:700! "
  "provariadic:26! prosupport:24! prokind:18! prosecdef:16! proleakproof:16! proisstrict:16! "
  "proretset:16! provolatile:18! proparallel:18! pronargs:21! pronargdefaults:21! "
  "prorettype:26! proargtypes:30! proallargtypes:1028 proargmodes:1002 proargnames:1009 "
  "proargdefaults:194 protrftypes:1028 prosrc:25! probin:25 prosqlbody:194 proconfig:1009 "
  "proacl:1034")
COT_SYSTEM_TABLE(pg_publication, 6104, 10,
  "oid:26! pubname:19! pubowner:26! puballtables:16! pubinsert:16! pubupdate:16! "
  "pubdelete:16! pubtruncate:16! pubviaroot:16!")
COT_SYSTEM_TABLE(pg_publication_namespace, 6237, 10,
  "oid:26! pnpubid:26! pnnspid:26!")
COT_SYSTEM_TABLE(pg_publication_rel, 6106, 10,
  "oid:26! prpubid:26! prrelid:26! prqual:194 prattrs:22")
COT_SYSTEM_TABLE(pg_range, 3541, 10,
  "rngtypid:26! rngsubtype:26! rngmultitypid:26! rngcollation:26! rngsubopc:26! "
  "rngcanonical:24! rngsubdiff:24!")
COT_SYSTEM_TABLE(pg_rewrite, 2618, 10,
  "oid:26! rulename:19! ev_class:26! ev_type:18! ev_enabled:18! is_instead:16! ev_qual:194! "
  "ev_action:194!")
COT_SYSTEM_TABLE(pg_roles, 12000, 10,
  "rolname:19 rolsuper:16 rolinherit:16 rolcreaterole:16 rolcreatedb:16 rolcanlogin:16 "
  "rolreplication:16 rolconnlimit:23 rolpassword:25 rolvaliduntil:1184 rolbypassrls:16 "
  "rolconfig:1009 oid:26")
COT_SYSTEM_TABLE(pg_rules, 12023, 10,
  "schemaname:19 tablename:19 rulename:19 definition:25")
COT_SYSTEM_TABLE(pg_seclabel, 3596, 10,
  "objoid:26! classoid:26! objsubid:23! provider:25! label:25!")
COT_SYSTEM_TABLE(pg_seclabels, 12099, 10,
  "objoid:26 classoid:26 objsubid:23 objtype:25 objnamespace:26 objname:25 provider:25 "
  "label:25")
COT_SYSTEM_TABLE(pg_sequence, 2224, 10,
  "seqrelid:26! seqtypid:26! seqstart:20! seqincrement:20! seqmax:20! seqmin:20! "
  "seqcache:20! seqcycle:16!")
COT_SYSTEM_TABLE(pg_sequences, 12048, 10,
  "schemaname:19 sequencename:19 sequenceowner:19 data_type:2206 start_value:20 min_value:20 "
  "max_value:20 increment_by:20 cycle:16 cache_size:20 last_value:20")
COT_SYSTEM_TABLE(pg_settings, 12104, 10,
  "name:25 setting:25 unit:25 category:25 short_desc:25 extra_desc:25 context:25 vartype:25 "
  "source:25 min_val:25 max_val:25 enumvals:1009 boot_val:25 reset_val:25 sourcefile:25 "
  "sourceline:23 pending_restart:16")
COT_SYSTEM_TABLE(pg_shadow, 12005, 10,
  "usename:19 usesysid:26 usecreatedb:16 usesuper:16 userepl:16 usebypassrls:16 passwd:25 "
  "valuntil:1184 useconfig:1009")
COT_SYSTEM_TABLE(pg_shdepend, 1214, 10,
  "dbid:26! classid:26! objid:26! objsubid:23! refclassid:26! refobjid:26! deptype:18!")
COT_SYSTEM_TABLE(pg_shdescription, 2396, 10,
  "objoid:26! classoid:26! description:25!")
COT_SYSTEM_TABLE(pg_shseclabel, 3592, 10,
  "objoid:26! classoid:26! provider:25! label:25!")
COT_SYSTEM_TABLE(pg_statio_all_tables, 12170, 10,
  "relid:26 schemaname:19 relname:19 heap_blks_read:20 heap_blks_hit:20 idx_blks_read:20 "
  "idx_blks_hit:20 toast_blks_read:20 toast_blks_hit:20 tidx_blks_read:20 tidx_blks_hit:20")
COT_SYSTEM_TABLE(pg_stat_activity, 12222, 10,
  "datid:26 datname:19 pid:23 leader_pid:23 usesysid:26 usename:19 application_name:25 "
  "client_addr:869 client_hostname:25 client_port:23 backend_start:1184 xact_start:1184 "
  "query_start:1184 state_change:1184 wait_event_type:25 wait_event:25 state:25 "
  "backend_xid:28 backend_xmin:28 query_id:20 query:25 backend_type:25")
COT_SYSTEM_TABLE(pg_statistic_ext, 3381, 10,
  "oid:26! stxrelid:26! stxname:19! stxnamespace:26! stxowner:26! stxstattarget:23! "
  "stxkeys:22! stxkind:1002! stxexprs:194")
COT_SYSTEM_TABLE(pg_stats, 12053, 10,
  "schemaname:19 tablename:19 attname:19 inherited:16 null_frac:700 avg_width:23 n_distinct:700 "
  "most_common_vals:2277 most_common_freqs:1021 histogram_bounds:2277 correlation:700 "
  "most_common_elems:2277 most_common_elem_freqs:1021 elem_count_histogram:1021")
COT_SYSTEM_TABLE(pg_subscription, 6100, 10,
  "oid:26! subdbid:26! subskiplsn:3220! subname:19! subowner:26! subenabled:16! "
  "subbinary:16! substream:16! subtwophasestate:18! subdisableonerr:16! subconninfo:25! "
  "subslotname:19 subsynccommit:25! subpublications:1009!")
COT_SYSTEM_TABLE(pg_subscription_rel, 6102, 10,
  "srsubid:26! srrelid:26! srsubstate:18! srsublsn:3220")
COT_SYSTEM_TABLE(pg_tables, 12033, 10,
  "schemaname:19 tablename:19 tableowner:19 tablespace:19 hasindexes:16 hasrules:16 "
  "hastriggers:16 rowsecurity:16")
COT_SYSTEM_TABLE(pg_tablespace, 1213, 10,
  "oid:26! spcname:19! spcowner:26! spcacl:1034 spcoptions:1009")
COT_SYSTEM_TABLE(pg_transform, 3576, 10,
  "oid:26! trftype:26! trflang:26! trffromsql:24! trftosql:24!")
COT_SYSTEM_TABLE(pg_trigger, 2620, 10,
  "oid:26! tgrelid:26! tgparentid:26! tgname:19! tgfoid:26! tgtype:21! tgenabled:18! "
  "tgisinternal:16! tgconstrrelid:26! tgconstrindid:26! tgconstraint:26! tgdeferrable:16! "
  "tginitdeferred:16! tgnargs:21! tgattr:22! tgargs:17! tgqual:194 tgoldtable:19 "
  "tgnewtable:19")
COT_SYSTEM_TABLE(pg_ts_config, 3602, 10,
  "oid:26! cfgname:19! cfgnamespace:26! cfgowner:26! cfgparser:26!")
COT_SYSTEM_TABLE(pg_ts_config_map, 3603, 10,
  "mapcfg:26! maptokentype:23! mapseqno:23! mapdict:26!")
COT_SYSTEM_TABLE(pg_ts_dict, 3600, 10,
  "oid:26! dictname:19! dictnamespace:26! dictowner:26! dicttemplate:26! dictinitoption:25")
COT_SYSTEM_TABLE(pg_ts_parser, 3601, 10,
  "oid:26! prsname:19! prsnamespace:26! prsstart:24! prstoken:24! prsend:24! prsheadline:24! "
  "prslextype:24!")
COT_SYSTEM_TABLE(pg_ts_template, 3764, 10,
  "oid:26! tmplname:19! tmplnamespace:26! tmplinit:24! tmpllexize:24!")
COT_SYSTEM_TABLE(pg_type, 1247, 10,
  "oid:26! typname:19! typnamespace:26! typowner:26! typlen:21! typbyval:16! typtype:18! "
  "typcategory:18! typispreferred:16! typisdefined:16! typdelim:18! typrelid:26! "
  "typsubscript:24! typelem:26! typarray:26! typinput:24! typoutput:24! typreceive:24! "
  "typsend:24! typmodin:24! typmodout:24! typanalyze:24! typalign:18! typstorage:18! "
  "typnotnull:16! typbasetype:26! typtypmod:23! typndims:23! typcollation:26! "
  "typdefaultbin:194 typdefault:25 typacl:1034")
COT_SYSTEM_TABLE(pg_user, 12014, 10,
  "usename:19 usesysid:26 usecreatedb:16 usesuper:16 userepl:16 usebypassrls:16 passwd:25 "
  "valuntil:1184 useconfig:1009")
COT_SYSTEM_TABLE(pg_user_mapping, 1418, 10,
  "oid:26! umuser:26! umserver:26! umoptions:1009")
COT_SYSTEM_TABLE(pg_user_mappings, 12327, 10,
  "umid:26 srvid:26 srvname:19 umuser:26 usename:19 umoptions:1009")
COT_SYSTEM_TABLE(pg_views, 12028, 10,
  "schemaname:19 viewname:19 viewowner:19 definition:25")
