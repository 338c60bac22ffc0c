# The records that hosts, commands and members exchange, and the verdicts on them. No I/O.
decree_library(fleet
    SOURCES arrivals.c backup_record.c canary_choice.c canary_record.c fleet_json.c host_record.c
        host_record_writer.c job_record.c plan_answer.c reason.c rollout_record.c service_state.c verdict.c
    LIBS decree_tree PkgConfig::JANSSON)

decree_unit_test(arrivals LIBS decree_fleet)
decree_unit_test(canary_choice LIBS decree_fleet)
decree_unit_test(host_record LIBS decree_fleet)
decree_fuzzer(arrival LIBS decree_fleet)
decree_fuzzer(canary_record LIBS decree_fleet)
decree_unit_test(job_record LIBS decree_fleet)
decree_fuzzer(job_record LIBS decree_fleet)
