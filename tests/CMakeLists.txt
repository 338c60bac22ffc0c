add_subdirectory(sim)
add_subdirectory(fleet)
add_subdirectory(signing)
add_subdirectory(bench)

find_package(Python3 3.11 REQUIRED COMPONENTS Interpreter)
set(python ${Python3_EXECUTABLE} -B)
set(here ${CMAKE_CURRENT_SOURCE_DIR})
set(programs decreed decreed-agent decree)
set(DECREE_RELEASE_DIR ${CMAKE_SOURCE_DIR}/build/release CACHE PATH "The build for tests of time and memory")
set(release_bin ${DECREE_RELEASE_DIR}/bin)
set(plain_bin ${CMAKE_SOURCE_DIR}/build/quick/bin)

decree_unit_test(saved_forms LIBS decree_agent decree_cli)

decree_test(tidy SUBJECTS source COMMAND ${here}/tidy)
decree_test(embedded_files SUBJECTS source COMMAND ${here}/embedded-files ${CMAKE_C_COMPILER_LAUNCHER} ${CMAKE_C_COMPILER})
decree_test(layout SUBJECTS source DIRECTORY ${CMAKE_SOURCE_DIR}
    COMMAND ${here}/layout base fleet store client templates hooks agent cli daemon gateways)
# clang-tidy reads one file after another, which can take over ten minutes on a busy machine.
decree_test(lint SUBJECTS source TIMEOUT 3600 NEEDS decree_proto decree_page_html help_texts COMMAND ${here}/lint/run ${CMAKE_BINARY_DIR})
set_tests_properties(lint PROPERTIES COST 100) # so it begins first

# Tests preload these libraries into members. add_library would build them with sanitizers and as PIE,
# which a preloaded library must not be.
function(decree_shim name source)
    set(library ${CMAKE_BINARY_DIR}/bin/${name}.so)
    add_custom_command(OUTPUT ${library}
        COMMAND ${CMAKE_C_COMPILER} -std=gnu23 -O2 -Wall -Wextra -shared -fPIC -o ${library}
            -D_FILE_OFFSET_BITS=64 # as the programs: they call pwrite64 and its like
            ${CMAKE_CURRENT_SOURCE_DIR}/${source} -ldl
        DEPENDS ${source})
    add_custom_target(${name} ALL DEPENDS ${library})
endfunction()
decree_shim(disk_shim integration/lib/disk_shim.c)
decree_shim(stall_shim bench/stalls/shim.c)

decree_executable(unreadable_entry SOURCES integration/lib/unreadable_entry.c LIBS decree_wal) # log_cut.py

# ---- tests through real processes ----

# NAME.py below tests/integration runs as integration/NAME. All its directories are one search path
# for modules. The directory of its first module gives a test its subjects. Further arguments go to
# decree_test.
file(GLOB python_path ${here}/integration/* ${here}/integration/apply/*)
list(JOIN python_path ":" python_path)
function(decree_python_test name cases)
    string(REGEX MATCH "^[^.;]+" module "${cases}")
    file(GLOB source ${here}/integration/*/${module}.py ${here}/integration/apply/*/${module}.py)
    cmake_path(GET source PARENT_PATH directory)
    decree_subjects_of(${directory} subjects)
    decree_test(${name} ${ARGN} NEEDS ${programs} SUBJECTS ${subjects}
        ENV DECREE_BIN=${CMAKE_BINARY_DIR}/bin DECREE_RELEASE_BIN=${release_bin} PYTHONPATH=${python_path}
        COMMAND ${python} ${here}/integration/lib/run_cases.py ${cases})
    set_tests_properties(${name} PROPERTIES COST 10) # they take longest, so they begin early
endfunction()
function(decree_integration_test name)
    decree_python_test(integration/${name} ${name} ${ARGN})
endfunction()
include(quick.cmake)

# The main job: from the command line through the store to the files of the hosts. None of these
# tests judges a time.
file(GLOB main_job CONFIGURE_DEPENDS integration/agent/*.py)
list(TRANSFORM main_job REPLACE ".*/(.*)[.]py" "\\1")
foreach(name ${main_job} cli_errors cli_help cli_kv cli_status cli_this_host cli_users cli_watch decreed_refuses
        host_programs journal newer_formats saved_files screens)
    decree_integration_test(${name})
endforeach()

foreach(name auth cli_locks decreed_starts history_bounded large_values lock_service many_rights
        member_changes monitoring moved_members peer_tls snapshot_restore txn_cost under_systemd
        v2_diff_etcd v2_programs v2_view cli_trees kill9_cluster linters relays secure)
    decree_integration_test(${name} LONG)
endforeach()
foreach(name api_budgets api_diff_etcd api_grpc api_hostile api_on_decreed api_tls api_websocket)
    decree_integration_test(${name} LONG NEEDS fake_server)
endforeach()
foreach(name disk_full member_orphans status_page)
    decree_integration_test(${name} LONG NEEDS disk_shim)
endforeach()
foreach(name as_in_etcd program_logins relay_faults)
    decree_integration_test(${name} LONG)
endforeach()
decree_integration_test(write_once)
decree_python_test(integration/kill9_cluster_short kill9_cluster ENV DECREE_KILL9_SECONDS=20)
decree_integration_test(builds BUILDS NEEDS ${gateways})
decree_integration_test(etcd_move LONG)
decree_test(integration/kube_apiserver SUBJECTS cluster LONG NEEDS ${programs}
    ENV DECREE_BIN=${CMAKE_BINARY_DIR}/bin PYTHONPATH=${python_path}
    COMMAND ${python} ${here}/integration/cluster/kube_apiserver.py)
decree_integration_test(rollout_waits LONG)
decree_integration_test(manuals LONG NEEDS manuals)
decree_integration_test(log_cut LONG NEEDS unreadable_entry)
decree_integration_test(v2_history LONG NEEDS history_check)
decree_integration_test(first_boot LONG)
decree_integration_test(installed RELEASE programs)
decree_integration_test(packages RELEASE programs)
decree_integration_test(tarball RELEASE programs)
decree_integration_test(repeated_joins RELEASE programs)
foreach(name other_libcs portable)
    decree_integration_test(${name} BUILDS RELEASE programs)
endforeach()
decree_integration_test(whole_release BUILDS TIMEOUT 2400)
set_tests_properties(integration/whole_release PROPERTIES PROCESSORS 2 RESOURCE_LOCK compiler)
decree_integration_test(api_fair ALONE NEEDS decree-bench)
decree_integration_test(disk_faults ALONE NEEDS disk_shim)
decree_integration_test(watch_memory ALONE)

# A directory may list its own tests.
file(GLOB own_lists CONFIGURE_DEPENDS integration/*/tests.cmake integration/apply/*/tests.cmake)
foreach(list ${own_lists})
    include(${list})
endforeach()

# What packaging/quickstart shows on real nginx.
decree_test(quickstart SUBJECTS apply packaging QUICK NEEDS ${programs}
    COMMAND ${python} ${CMAKE_SOURCE_DIR}/packaging/demo/tour.py --once --bin ${CMAKE_BINARY_DIR}/bin)
decree_integration_test(demo_faults LONG)
decree_integration_test(guest)

decree_test(integration/upgrade SUBJECTS upgrades LONG NEEDS ${programs}
    COMMAND ${python} ${here}/upgrade --writes 60 --new ${CMAKE_BINARY_DIR}/bin)
decree_test(integration/upgrade_short SUBJECTS upgrades NEEDS ${programs}
    COMMAND ${python} ${here}/upgrade --short --writes 20 --new ${CMAKE_BINARY_DIR}/bin)
set_tests_properties(integration/upgrade_short PROPERTIES COST 100) # builds the previous release

# ---- other compilers and systems ----

foreach(kind tsan sim clang debian13 armhf arm64)
    decree_test(build/${kind} SUBJECTS packaging BUILDS TIMEOUT 2400 COMMAND ${here}/other-build ${kind})
    set_tests_properties(build/${kind} PROPERTIES PROCESSORS 2 RESOURCE_LOCK compiler)
endforeach()

# ---- short runs of the programs in tests/chaos and tests/bench ----

# They are skipped without root, network namespaces or loop mounts. Sanitizers distort time and memory.
set(sanitized SOAK SUBJECTS chaos NEEDS ${programs} history_check ENV DECREE_BIN=${CMAKE_BINARY_DIR}/bin COMMAND ${python})
set(released SOAK SUBJECTS chaos RELEASE ${programs} decree-bench ENV DECREE_BIN=${release_bin} COMMAND ${python})

decree_test(integration/chaos ${sanitized} ${here}/chaos/chaos --minutes 1.1 --callers 2 --shortest 0.6
    --longest 2 --options "--snapshot-count=500 --heartbeat-interval=30 --election-timeout=300")
decree_test(integration/chaos_tls ${sanitized} ${here}/chaos/chaos --tls --minutes 1.1 --callers 2 --shortest 0.6
    --longest 2 --options "--snapshot-count=500 --heartbeat-interval=30 --election-timeout=300")
decree_test(integration/host_outages SUBJECTS apply ${sanitized} ${here}/chaos/host_outages --steps 6)
decree_test(integration/rival_applies SUBJECTS apply ${sanitized} ${here}/chaos/rival_applies --seeds 40)
decree_test(integration/host_churn SUBJECTS apply ALONE ${released} ${here}/chaos/host_churn)
decree_test(integration/power_cuts ${sanitized} ${here}/chaos/power_cuts --cuts 30 --of-three 4)
decree_test(integration/bit_flips ${sanitized} ${here}/chaos/bit_flips --flips 60 --of-three 12
    --refusals-allowed)
decree_test(integration/torn_tails ${sanitized} ${here}/chaos/torn_tails --tears 40)
decree_test(integration/locks ${released} ${here}/chaos/locks --seconds 15 --waiters 20)
decree_test(integration/host_mistakes ${released} ${here}/chaos/host_mistakes --hosts 2)
decree_test(integration/leader_kills ALONE ${released} ${here}/chaos/leader_kills --kills 5 --sides decree)
decree_test(integration/broken_links ALONE ${released} ${here}/chaos/broken_links --rounds 1 --seconds 3)
# The run is so short that the log which is kept for followers is still growing: hence --growth.
decree_test(integration/paused_follower ALONE ${released} ${here}/chaos/paused_follower --seconds 8
    --healthy 4 --growth 128 --sides decree)
# The attackers compete for the processors: hence --times and --growth.
decree_test(integration/hostile_clients ALONE ${released} ${here}/chaos/hostile_clients --seconds 10
    --warmup 1 --times 50 --growth 128 --compete --pace 1)
# Memory while keys are rewritten, with a quota that fills within seconds.
decree_test(integration/rewriting ALONE ${released} ${here}/bench/rewriting.py --minutes 0.7 --most 80
    --options=--quota-backend-bytes=512M)
# The longest iteration of the loop under the costliest requests, at a third of the usual sizes.
decree_test(integration/stalls ALONE RELEASE stall_shim ${released} ${here}/bench/stalls/run
    --scale 0.3 --enough)
# A small fleet. Neither time nor memory is judged.
decree_test(integration/fleet_size ${released} ${here}/bench/fleet --agents 4 --changes 1 --simulated 200
    --tls 200 --idle-s 0.5 --write-ms inf)
