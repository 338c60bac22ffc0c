#include "unit.h"

#include "macros.h"
#include "remedy.h"

#define LOOKED .knows_version = true, .has_read_keys = true

static const struct {
    const char *name;
    enum remedy remedy;
    struct evidence evidence;
} scenarios[] = {
    {"a unit is stopped on one of two hosts", REMEDY_START,
        {.state = SERVICE_UNHEALTHY,
            .has_had_version = true,
            .n_working = 1,
            .n_failing = 1,
            LOOKED}},
    {"a unit is stopped, long after a good put", REMEDY_START,
        {.state = SERVICE_UNHEALTHY,
            .n_working = 2,
            .n_failing = 1,
            LOOKED,
            .has_later_write = true}},
    {"all hosts fail some time after the version", REMEDY_START_OR_ROLLBACK,
        {.state = SERVICE_UNHEALTHY, .has_had_version = true, .n_failing = 3, LOOKED}},
    {"all hosts fail some time after a put", REMEDY_REVERT,
        {.state = SERVICE_UNHEALTHY, .n_failing = 3, LOOKED, .has_later_write = true}},
    {"a single host refuses a put or a deletion", REMEDY_REVERT,
        {.state = SERVICE_CHECK_FAILED,
            .n_working = 9,
            .n_failing = 1,
            LOOKED,
            .has_later_write = true}},
    {"a deletion has left the history", REMEDY_NONE,
        {.state = SERVICE_MISSING_KEY, .has_had_version = true, .n_failing = 3, LOOKED}},
    {"the user may not read the keys", REMEDY_NONE,
        {.state = SERVICE_CHECK_FAILED, .n_failing = 3, .knows_version = true}},
    {"the hosts may not read the keys", REMEDY_NONE,
        {.state = SERVICE_DENIED, .n_failing = 3, LOOKED}},
    {"the disk is full", REMEDY_NONE,
        {.state = SERVICE_WRITE_FAILED, .is_host_defect = true, .n_failing = 1, LOOKED}},
    {"new hosts fail", REMEDY_SETUP,
        {.state = SERVICE_CHECK_FAILED, .is_new = true, .n_working = 1, LOOKED}},
    {"a new host is down, and no other host runs", REMEDY_SETUP,
        {.state = SERVICE_DOWN, .is_new = true}},
    {"one host of many refuses the version", REMEDY_NONE,
        {.state = SERVICE_RELOAD_FAILED, .n_working = 9, .n_failing = 1, LOOKED}},
    {"the service has failed before the version", REMEDY_START,
        {.state = SERVICE_BROKEN, .n_failing = 3, LOOKED}},
    {"most hosts refuse the version", REMEDY_ROLLBACK,
        {.state = SERVICE_RELOAD_FAILED, .n_working = 1, .n_failing = 9, LOOKED}},
    {"a new service works nowhere", REMEDY_ROLLBACK,
        {.state = SERVICE_CHECK_FAILED, .is_new = true, LOOKED}},
};

TEST(remedy, each_remedy_needs_its_evidence)
{
    for (size_t i = 0; i < ARRAY_SIZE(scenarios); i++) {
        if (remedy_choose(&scenarios[i].evidence) != scenarios[i].remedy) {
            fail_msg("wrong remedy if %s", scenarios[i].name);
        }
    }
}

TEST_MAIN(UNIT(remedy, each_remedy_needs_its_evidence))
