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

# -Wno-cpp: Debian's Abseil includes <ciso646>, about which libstdc++ warns.
add_compile_options(-Wno-cpp -fno-omit-frame-pointer -fstack-protector-strong -ffile-prefix-map=${CMAKE_SOURCE_DIR}/=)
if(CMAKE_CXX_COMPILER_ID STREQUAL Clang)
  add_compile_options(-Wall -Wextra -Wshadow -Wnon-virtual-dtor -Wno-missing-field-initializers -Werror)
  set(COTERIE_PCH_SUFFIX .pch)
  set(COTERIE_PCH_MAKE -Xclang -fno-pch-timestamp -fpch-instantiate-templates)
  set(COTERIE_PCH_USE -include-pch @.pch)
else()
  # The warnings are clang's job. This one is about the frames that GCC makes for coroutines.
  add_compile_options(-Wno-subobject-linkage)
  # GCC adds the suffix itself.
  set(COTERIE_PCH_SUFFIX .gch)
  set(COTERIE_PCH_USE -Winvalid-pch -fpch-preprocess -include @)
endif()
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
execute_process(COMMAND dpkg-query --show clang-22 libclang-common-22-dev libc6-dev linux-libc-dev libfmt-dev libprotobuf-dev libgtest-dev
                OUTPUT_VARIABLE COTERIE_HEADER_PACKAGES ERROR_QUIET)
file(CONFIGURE OUTPUT ${CMAKE_BINARY_DIR}/precompiled/packages.txt CONTENT "${COTERIE_HEADER_PACKAGES}GCC ${GXX_VERSION}\n")

# coterie_precompile(NAME HEADER FLAGS...): HEADER, by default in cmake/precompiled/, compiled once with the flags of everything else and
# FLAGS. Its .sum is what ccache takes for its content: the file itself names the folder that it was made in.
function(coterie_precompile name header)
  cmake_path(ABSOLUTE_PATH header BASE_DIRECTORY ${CMAKE_SOURCE_DIR}/cmake/precompiled)
  set(out ${CMAKE_BINARY_DIR}/precompiled/${name}${COTERIE_PCH_SUFFIX})
  get_directory_property(options COMPILE_OPTIONS)
  get_directory_property(definitions COMPILE_DEFINITIONS)
  list(TRANSFORM definitions PREPEND -D)
  separate_arguments(flags UNIX_COMMAND "${CMAKE_CXX_FLAGS}")
  set(compile ${CMAKE_CXX_COMPILER} ${flags} -std=c++${CMAKE_CXX_STANDARD} ${options} ${definitions} ${ARGN} -I${CMAKE_SOURCE_DIR}/src
              -I${CMAKE_BINARY_DIR}/made -isystem ${CMAKE_BINARY_DIR}/proto -x c++-header ${header})
  list(JOIN compile " " preprocess)
  add_custom_command(
    OUTPUT ${out} ${out}.sum
    COMMAND ${COTERIE_COMPILER_ENVIRONMENT} ${compile} -o ${out} ${COTERIE_PCH_MAKE} -MD -MT ${out} -MF ${out}.d
    COMMAND sh -c "${preprocess} -E -P -dD | sha256sum >${out}.sum"
    DEPENDS ${header} ${CMAKE_SOURCE_DIR}/cmake/precompiled/common.h ${CMAKE_BINARY_DIR}/precompiled/packages.txt
    DEPFILE ${out}.d VERBATIM)
  add_custom_target(coterie_precompiled_${name} DEPENDS ${out} ${out}.sum)
  set_target_properties(coterie_precompiled_${name} PROPERTIES COTERIE_HEADER ${header} COTERIE_FLAGS "${ARGN}")
endfunction()
coterie_precompile(common common.h -DFMT_SHARED)
coterie_precompile(speed module.h -DFMT_SHARED)
coterie_precompile(size module.h -DFMT_SHARED ${COTERIE_SIZE_FLAGS})
coterie_precompile(unoptimized module.h -DFMT_SHARED -O0)

# coterie_use_precompiled(TARGET NAME [SOURCES...]): its sources, or only those, begin with that header. The target gets the header's flags.
function(coterie_use_precompiled target name)
  get_property(flags TARGET coterie_precompiled_${name} PROPERTY COTERIE_FLAGS)
  target_compile_options(${target} PRIVATE ${flags})
  list(TRANSFORM COTERIE_PCH_USE REPLACE @ ${CMAKE_BINARY_DIR}/precompiled/${name} OUTPUT_VARIABLE use)
  if(ARGN)
    list(JOIN use "$<SEMICOLON>" use)
    # The copies of a library share its generated sources.
    set_property(SOURCE ${ARGN} TARGET_DIRECTORY ${target} APPEND PROPERTY
                 COMPILE_OPTIONS "$<$<STREQUAL:$<TARGET_PROPERTY:NAME>,${target}>:${use}>")
  else()
    list(JOIN use " " use)
    target_compile_options(${target} PRIVATE "SHELL:${use}")
  endif()
  add_dependencies(${target} coterie_precompiled_${name})
endfunction()

# coterie_batch(TARGET [PRECOMPILED]): its sources are compiled several as one (docs/building.md), once coterie_make_batches has been
# called. They begin with the precompiled header of that name, or with a larger one that includes it.
function(coterie_batch target)
  if(COTERIE_BATCHES)
    set_property(GLOBAL APPEND PROPERTY COTERIE_BATCHED ${target})
    set_property(TARGET ${target} PROPERTY COTERIE_PRECOMPILED ${ARGN})
  elseif(ARGN)
    coterie_use_precompiled(${target} ${ARGN})
  endif()
endfunction()

# coterie_sources_of(TARGET OUT): as absolute paths.
function(coterie_sources_of target out)
  get_target_property(sources ${target} SOURCES)
  get_target_property(dir ${target} SOURCE_DIR)
  set(paths)
  foreach(source ${sources})
    cmake_path(ABSOLUTE_PATH source BASE_DIRECTORY ${dir} NORMALIZE)
    list(APPEND paths ${source})
  endforeach()
  set(${out} ${paths} PARENT_SCOPE)
endfunction()

# coterie_set_batches(TARGET PRECOMPILED files... OTHERS files...): tools/batches.py writes a call for each target.
function(coterie_set_batches target)
  cmake_parse_arguments(ARG "" "" "PRECOMPILED;OTHERS" ${ARGN})
  set_property(TARGET ${target} PROPERTY SOURCES ${ARG_PRECOMPILED} ${ARG_OTHERS})
  get_property(base TARGET ${target} PROPERTY COTERIE_PRECOMPILED)
  if(base AND ARG_OTHERS)
    coterie_use_precompiled(${target} ${base} ${ARG_OTHERS})
  endif()
  if(base AND ARG_PRECOMPILED)
    get_property(first TARGET coterie_precompiled_${base} PROPERTY COTERIE_HEADER)
    get_property(flags TARGET coterie_precompiled_${base} PROPERTY COTERIE_FLAGS)
    set(header ${CMAKE_BINARY_DIR}/precompiled/${target}.h)
    cmake_path(RELATIVE_PATH first BASE_DIRECTORY ${CMAKE_BINARY_DIR}/precompiled)
    file(CONFIGURE OUTPUT ${header} CONTENT "#include \"${first}\"\n#include \"../batches/${target}/precompiled.h\"\n")
    coterie_precompile(${target} ${header} ${flags})
    add_dependencies(coterie_precompiled_${target} coterie_generated_headers)
    coterie_use_precompiled(${target} ${target} ${ARG_PRECOMPILED})
  endif()
endfunction()
add_custom_target(coterie_generated_headers)

# coterie_make_batches(): after all targets are declared.
function(coterie_make_batches)
  get_property(targets GLOBAL PROPERTY COTERIE_BATCHED)
  set(lines)
  foreach(target ${targets})
    coterie_sources_of(${target} sources)
    list(JOIN sources "\t" sources)
    string(APPEND lines "${target}\t${sources}\n")
  endforeach()
  set(out ${CMAKE_BINARY_DIR}/batches)
  file(WRITE ${out}/sources.tsv "${lines}")
  execute_process(COMMAND ${COTERIE_PYTHON} ${CMAKE_SOURCE_DIR}/tools/batches.py ${CMAKE_SOURCE_DIR}/src ${out}/sources.tsv ${out}
                  COMMAND_ERROR_IS_FATAL ANY)
  include(${out}/targets.cmake)
endfunction()

# coterie_library(NAME SOURCES a.cc b.cc DEPS coterie_base fmt::fmt)
function(coterie_library name)
  cmake_parse_arguments(ARG "" "" "SOURCES;DEPS" ${ARGN})
  add_library(${name} STATIC EXCLUDE_FROM_ALL ${ARG_SOURCES})
  target_include_directories(${name} PUBLIC ${CMAKE_SOURCE_DIR}/src)
  target_link_libraries(${name} PUBLIC ${ARG_DEPS})
  if(COTERIE_BATCHES AND NOT name MATCHES "${COTERIE_UNLAYERED_LIBRARIES}")
    coterie_add_to_layer(${name})
    return()
  endif()
  if(name MATCHES "_(testing|asking)$")
    coterie_batch(${name} size)
  else()
    coterie_batch(${name} speed)
  endif()
  coterie_sanitized_library(${name})
endfunction()
