find_package(OpenSSL REQUIRED)

set(sql_types_sources
    aggregates.cc aggregates_collect.cc aggregates_statistics.cc array_text.cc arrays.cc binary_form.cc bit_strings.cc byte_text.cc bytes.cc calendar.cc casts.cc
    catalog_words.cc characters.cc coercion.cc compare.cc comparisons.cc date_parse.cc date_phrases.cc date_text.cc degrees.cc enums.cc error.cc function_table.cc
    identifier_parts.cc integers.cc interval_parse.cc interval_text.cc intervals.cc json_access.cc json_building.cc json_changes.cc
    json_keys.cc json_parse.cc json_print.cc json_records.cc json_subscripts.cc json_walk.cc jsonb_writer.cc key_parts.cc keys.cc letter_case.cc money.cc number_format.cc
    number_template.cc numeric.cc numeric_binary.cc numeric_functions.cc numeric_series.cc numeric_text.cc ordered_sets.cc patterns.cc pg_lsn.cc polymorphic.cc
    quoting.cc real_text.cc reals.cc record_comparisons.cc record_text.cc reg_names.cc regex_classes.cc regex_functions.cc resolve.cc series.cc
    size_functions.cc subscripts.cc text_form.cc texts.cc tid.cc time_arithmetic.cc time_casts.cc time_comparisons.cc time_fields.cc time_format.cc time_making.cc
    time_parts.cc time_scan.cc time_template.cc time_truncation.cc transaction_snapshots.cc transitions.cc type_methods.cc type_names.cc type_table.cc
    unicode_functions.cc user_types.cc value_parts.cc values.cc zones.cc
    collation/builtin.cc collation/collatable.cc collation/collated.cc collation/icu.cc
    encodings/conversions.cc encodings/encoding.cc
    extensions/builder.cc extensions/citext.cc extensions/distances.cc extensions/extension.cc extensions/hstore.cc extensions/hstore_functions.cc
    extensions/lquery.cc extensions/ltree.cc extensions/ltree_functions.cc extensions/ltree_keys.cc extensions/ltxtquery.cc extensions/passwords.cc
    extensions/amcheck.cc extensions/pgcrypto.cc
          vectors/partitioning.cc vectors/vector_codes.cc vectors/vector_forms.cc vectors/vector_functions.cc vectors/vector_math.cc
          vectors/vector_values.cc extensions/stat_statements.cc
    hashing/value_hash.cc
    inverted/array_keys.cc inverted/jsonb_keys.cc inverted/key_query.cc inverted/network_keys.cc inverted/operator_class_table.cc inverted/operator_classes.cc
    jsonpath/date_time.cc jsonpath/evaluator.cc jsonpath/functions.cc jsonpath/jsonpath.cc jsonpath/methods.cc jsonpath/parser.cc jsonpath/predicates.cc
    jsonpath/tokens.cc
    network/inet.cc network/inet_text.cc network/macaddr.cc
    ranges/constructors.cc ranges/positions.cc ranges/range_functions.cc ranges/range_keys.cc ranges/range_methods.cc ranges/range_set.cc ranges/range_text.cc
    regex/compile.cc regex/matcher.cc regex/options.cc regex/re2_syntax.cc regex/scanner.cc regex/syntax.cc regex/variants.cc
    search/characters.cc search/configuration.cc search/debugging.cc search/documents.cc search/excerpts.cc search/headline.cc search/headline_options.cc
    search/lexeme_text.cc search/lexizer.cc search/match.cc search/operand_order.cc search/pattern_trigrams.cc search/query_rewrite.cc search/query_syntax.cc search/rank.cc
    search/tokenizer.cc search/tokenizer_addresses.cc search/tokenizer_markup.cc search/trigram_extension.cc search/trigram_keys.cc search/trigrams.cc
    search/tsquery.cc search/tsquery_forms.cc search/tsquery_functions.cc search/tsvector.cc search/tsvector_forms.cc search/tsvector_functions.cc
    search/tsvector_keys.cc search/unaccent.cc)
coterie_library(coterie_sql_types SOURCES ${sql_types_sources}
  DEPS coterie_base fmt::fmt cctz mpfr gmpxx gmp icuuc icui18n re2 stemmer crypt xxhash OpenSSL::Crypto)
coterie_library(coterie_sql_fold SOURCES scan/bloom_filter.cc scan/key_index.cc row_fold.cc vectors/nearest_rows.cc scan/row_batch.cc scan/row_scan.cc scan/scan_compile.cc scan/scan_expression.cc scan/scan_functions.cc scan/scan_page.cc scan/scan_value.cc
  DEPS coterie_sql_types coterie_proto_coterie)

set(sql_types_testing testing/evaluate.cc testing/literals.cc)
coterie_test(sql_types_test SOURCES limits_test.cc properties_test.cc scan/row_scan_test.cc types_test.cc ranges/ranges_test.cc search/search_test.cc ${sql_types_testing} DEPS coterie_sql_fold)
coterie_test(sql_types_peer_test SOURCES postgres_peer_test.cc ${sql_types_testing} DEPS coterie_sql_types)
coterie_fuzz(sql_types_forms_fuzz SOURCES forms_fuzz.cc DEPS coterie_sql_types)
coterie_fuzz(sql_types_row_scan_fuzz SOURCES scan/row_scan_fuzz.cc DEPS coterie_sql_fold)
coterie_fuzz(sql_types_search_fuzz SOURCES search/search_fuzz.cc DEPS coterie_sql_types)
coterie_fuzz(sql_types_collation_fuzz SOURCES collation/collation_fuzz.cc DEPS coterie_sql_types)
