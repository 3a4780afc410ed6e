# The build rules that every module shares: one library per folder. tests.cmake has the rules for tests.

set(CMAKE_FIND_PACKAGE_TARGETS_GLOBAL ON)  # test binaries are linked outside the folders that find their libraries
find_package(Threads REQUIRED)
find_package(Protobuf REQUIRED)
find_package(fmt REQUIRED)

find_program(MOLD mold)
if(MOLD)
  add_link_options(-fuse-ld=mold)
endif()
# The compiler is about a fifth faster with jemalloc on huge pages than with the C library's allocator.
find_library(JEMALLOC jemalloc REQUIRED)
set(COTERIE_COMPILER_ENVIRONMENT env LD_PRELOAD=${JEMALLOC} MALLOC_CONF=thp:always,dirty_decay_ms:-1)
set(CMAKE_CXX_COMPILER_LAUNCHER ${COTERIE_COMPILER_ENVIRONMENT})
find_program(CCACHE ccache)
if(CCACHE)
  list(APPEND CMAKE_CXX_COMPILER_LAUNCHER CCACHE_BASEDIR=${CMAKE_SOURCE_DIR} CCACHE_NOHASHDIR=1
       CCACHE_PCH_EXTSUM=1 CCACHE_SLOPPINESS=pch_defines,time_macros ${CCACHE})
endif()

add_compile_options(-Wall -Wextra -Wshadow -Wnon-virtual-dtor -Wno-missing-field-initializers -Werror
                    -fno-omit-frame-pointer -fstack-protector-strong
                    -ffile-prefix-map=${CMAKE_SOURCE_DIR}/=)
add_compile_definitions(_GLIBCXX_ASSERTIONS)

if(COTERIE_SANITIZE STREQUAL "address+undefined")
  add_compile_options(-fsanitize=address,undefined -fno-sanitize-recover=all)
  add_link_options(-fsanitize=address,undefined)
elseif(COTERIE_SANITIZE STREQUAL "thread")
  add_compile_options(-fsanitize=thread)
  add_link_options(-fsanitize=thread)
endif()
if(COTERIE_FUZZ)
  add_compile_options(-fsanitize=fuzzer-no-link)
endif()

# A package upgrade replaces headers with files that keep the time at which the package was built, which is earlier than any precompiled
# header. Ninja therefore sees no change, while clang refuses the precompiled header. This file changes whenever such a package does.
execute_process(COMMAND dpkg-query --show clang-19 libclang-common-19-dev libc6-dev linux-libc-dev "libstdc++-*-dev" libfmt-dev
                        libprotobuf-dev libgtest-dev OUTPUT_VARIABLE COTERIE_HEADER_PACKAGES ERROR_QUIET)
file(CONFIGURE OUTPUT ${CMAKE_BINARY_DIR}/precompiled/packages.txt CONTENT "${COTERIE_HEADER_PACKAGES}")

# coterie_precompile(NAME HEADER FLAGS...): cmake/precompiled/HEADER, compiled once with the flags of everything else and FLAGS. Its
# .sum is what ccache takes for its content: the file itself names the folder that it was made in.
function(coterie_precompile name header)
  set(header ${CMAKE_SOURCE_DIR}/cmake/precompiled/${header})
  set(out ${CMAKE_BINARY_DIR}/precompiled/${name}.pch)
  get_directory_property(options COMPILE_OPTIONS)
  get_directory_property(definitions COMPILE_DEFINITIONS)
  list(TRANSFORM definitions PREPEND -D)
  separate_arguments(flags UNIX_COMMAND "${CMAKE_CXX_FLAGS}")
  set(compile ${CMAKE_CXX_COMPILER} ${flags} -std=c++2b ${options} ${definitions} ${ARGN} -I${CMAKE_SOURCE_DIR}/src
              -x c++-header ${header})
  list(JOIN compile " " preprocess)
  add_custom_command(
    OUTPUT ${out} ${out}.sum
    COMMAND ${COTERIE_COMPILER_ENVIRONMENT} ${compile} -o ${out} -Xclang -fno-pch-timestamp -fpch-instantiate-templates -MD -MT ${out} -MF ${out}.d
    COMMAND sh -c "${preprocess} -E -P | sha256sum >${out}.sum"
    DEPENDS ${header} ${CMAKE_SOURCE_DIR}/cmake/precompiled/common.h ${CMAKE_BINARY_DIR}/precompiled/packages.txt
    DEPFILE ${out}.d VERBATIM)
  add_custom_target(coterie_precompiled_${name} DEPENDS ${out} ${out}.sum)
endfunction()
coterie_precompile(common common.h -DFMT_SHARED)
coterie_precompile(module module.h -DFMT_SHARED)

# coterie_use_precompiled(TARGET NAME): its sources begin with that header.
function(coterie_use_precompiled target name)
  target_compile_options(${target} PRIVATE "SHELL:-include-pch ${CMAKE_BINARY_DIR}/precompiled/${name}.pch")
  add_dependencies(${target} coterie_precompiled_${name})
endfunction()

# coterie_batch(TARGET): its sources are compiled several as one (docs/building.md), once coterie_make_batches has been called.
function(coterie_batch target)
  set_property(GLOBAL APPEND PROPERTY COTERIE_BATCHED ${target})
endfunction()

# coterie_make_batches(): after all targets are declared.
function(coterie_make_batches)
  find_program(PYTHON3 python3 REQUIRED)
  get_property(targets GLOBAL PROPERTY COTERIE_BATCHED)
  set(lines)
  foreach(target ${targets})
    get_target_property(sources ${target} SOURCES)
    get_target_property(dir ${target} SOURCE_DIR)
    string(APPEND lines ${target})
    foreach(source ${sources})
      cmake_path(ABSOLUTE_PATH source BASE_DIRECTORY ${dir} NORMALIZE)
      string(APPEND lines "\t${source}")
    endforeach()
    string(APPEND lines "\n")
  endforeach()
  set(out ${CMAKE_BINARY_DIR}/batches)
  file(WRITE ${out}/sources.tsv "${lines}")
  execute_process(COMMAND ${PYTHON3} ${CMAKE_SOURCE_DIR}/tools/batches.py ${CMAKE_SOURCE_DIR}/src ${out}/sources.tsv ${out}
                  COMMAND_ERROR_IS_FATAL ANY)
  include(${out}/targets.cmake)
endfunction()

# Libraries that no client request spends its time in. They compile faster at -O1.
set(COTERIE_COLD_LIBRARIES
    "^coterie_(cli|client|health|backup|import|verify|sim|sim_etcd|check|node_backup|node_control|node_settings|model_redis_rdb|.*_(testing|simulated|asking))$")

# coterie_library(NAME SOURCES a.cc b.cc DEPS coterie_base fmt::fmt)
function(coterie_library name)
  cmake_parse_arguments(ARG "" "" "SOURCES;DEPS" ${ARGN})
  add_library(${name} STATIC EXCLUDE_FROM_ALL ${ARG_SOURCES})
  target_include_directories(${name} PUBLIC ${CMAKE_SOURCE_DIR}/src)
  target_link_libraries(${name} PUBLIC ${ARG_DEPS})
  if(name MATCHES "${COTERIE_COLD_LIBRARIES}")
    target_compile_options(${name} PRIVATE -O1)
  endif()
  coterie_use_precompiled(${name} module)
  coterie_batch(${name})
  coterie_sanitized_library(${name} ${ARG_SOURCES})
endfunction()
