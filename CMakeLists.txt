cmake_minimum_required(VERSION 3.18...3.31)
project(dgorl LANGUAGES CXX)

set(CMAKE_CXX_STANDARD 17)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
set(CMAKE_CXX_VISIBILITY_PRESET hidden) # A function that another library could replace is never inlined.
option(DGORL_SANITIZE "Build the core with AddressSanitizer and UBSan" OFF)
option(CMAKE_UNITY_BUILD "Compile many sources at once, which instantiates their templates only once" ON)
set(CMAKE_UNITY_BUILD_BATCH_SIZE 0)

# A compiler needs up to 1.4 GB, so a small computer cannot run one on each core.
cmake_host_system_information(RESULT memory_mb QUERY TOTAL_PHYSICAL_MEMORY)
math(EXPR compilers "(${memory_mb} + 600) / 1500")
if(compilers LESS 1)
  set(compilers 1)
endif()
set(CMAKE_JOB_POOLS compilers=${compilers})
set(CMAKE_JOB_POOL_COMPILE compilers)

# SKBUILD_SABI_COMPONENT is set when a stable-ABI wheel is requested (wheel.py-api), and is empty otherwise.
find_package(Python 3.14 REQUIRED COMPONENTS Interpreter Development.Module ${SKBUILD_SABI_COMPONENT})
find_package(nanobind CONFIG REQUIRED)

# Eigen comes from the Python package cmeel-eigen, which installs it under <prefix>/cmeel.prefix. In pip's
# isolated build, that prefix is on CMAKE_PREFIX_PATH. Otherwise it is the interpreter's site-packages.
set(eigen_hints)
foreach(prefix IN LISTS CMAKE_PREFIX_PATH)
  list(APPEND eigen_hints "${prefix}/cmeel.prefix")
endforeach()
execute_process(COMMAND "${Python_EXECUTABLE}" -c "import sysconfig; print(sysconfig.get_path('purelib'))"
                OUTPUT_VARIABLE site_packages OUTPUT_STRIP_TRAILING_WHITESPACE)
list(APPEND eigen_hints "${site_packages}/cmeel.prefix")
find_package(Eigen3 REQUIRED CONFIG HINTS ${eigen_hints})

# The numerical core does not depend on Python. It is a separate library built with -O3, because nanobind
# compiles modules with -Os by default. The module passes NOMINSIZE for the same reason.
#
# Do not add -march=native, and keep -ffp-contract=off: fused multiply-add would make results depend on the
# machine. Runs repeat bit for bit on one machine. Between processors, the C library's log and sincos may
# still differ in the last bit.
#
# Eigen's vectorization is disabled because it is slower on 3x3 blocks, where vector loads stall on scalar
# writes. The elimination uses its own vector kernels.
file(GLOB_RECURSE core_sources CONFIGURE_DEPENDS cpp/dgorl/*.cpp)
add_library(dgorl_core STATIC ${core_sources})
target_include_directories(dgorl_core PUBLIC cpp)
target_link_libraries(dgorl_core PUBLIC Eigen3::Eigen)
target_compile_options(dgorl_core PRIVATE -O3 -Wall -Wextra -Wpedantic)
target_compile_options(dgorl_core PRIVATE -ffunction-sections) # The linker drops functions that were only inlined.
target_compile_options(dgorl_core PUBLIC -ffp-contract=off -fno-math-errno $<$<CXX_COMPILER_ID:GNU>:-Wno-psabi>)
target_compile_definitions(dgorl_core PUBLIC EIGEN_DONT_PARALLELIZE EIGEN_DONT_VECTORIZE)

# The core is compiled in four units. Names in anonymous namespaces must be unique within a unit.
set_target_properties(dgorl_core PROPERTIES UNITY_BUILD_MODE GROUP)
foreach(source IN LISTS core_sources)
  set(unit measurements)
  if(source MATCHES "/tracking/[^/]*$")
    set(unit tracker)
  elseif(source MATCHES "/(monte_carlo|obstacles)/[^/]*$")
    set(unit map)
  elseif(source MATCHES "/(elimination|graph|solver)/[^/]*$")
    set(unit solver)
  endif()
  set_source_files_properties(${source} PROPERTIES UNITY_GROUP ${unit})
endforeach()

file(GLOB binding_sources CONFIGURE_DEPENDS cpp/bindings/*.cpp)
nanobind_add_module(_core STABLE_ABI NB_STATIC NOMINSIZE ${binding_sources})
target_link_libraries(_core PRIVATE dgorl_core)
target_compile_options(_core PRIVATE -O2)
# The standard library's templates would be exported despite the hidden visibility.
target_link_options(_core PRIVATE $<$<PLATFORM_ID:Linux>:LINKER:--exclude-libs,ALL>)

# The build omits -g, which takes a third of the compile time. Reports therefore name functions but not lines.
# The instrumented core takes much longer to compile than to test, so it is barely optimized. The bindings do little of
# the work, so they are not optimized at all.
if(DGORL_SANITIZE)
  foreach(target dgorl_core _core)
    target_compile_options(${target} PRIVATE -fno-omit-frame-pointer -fsanitize=address,undefined
                                             -fno-sanitize-recover=undefined)
    target_link_options(${target} PRIVATE -fsanitize=address,undefined)
  endforeach()
  target_compile_options(dgorl_core PRIVATE -Og)
  target_compile_options(_core PRIVATE -O0)
endif()

install(TARGETS _core LIBRARY DESTINATION dgorl)
