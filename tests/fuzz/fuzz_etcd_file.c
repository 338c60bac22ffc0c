/* Any bytes as etcd's configuration file give checked options, or a text that names the file. */
#include "fuzz.h"

#include "etcd_file.h"
#include "log.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    _cleanup_(options_deinit) struct options o = {.program = FOR_BOTH};
    _cleanup_err_ struct err e = {0};
    int rc;

    log_set_level(LOG_LEVEL_ERROR);
    rc = etcd_file_read(&o, "etcd.yml", bytes_make(data, size), &e);
    decree_assert(rc >= 0 || strstr(e.text, "etcd.yml") != NULL);
    for (enum option_id id = 0; id < OPT_END; id++) {
        decree_assert(rc != ETCD_FILE_IS_INI || !option_is_set(&o, id));
    }
    (void)option_number(&o, OPT_WATCH_PROGRESS_NOTIFY_INTERVAL);
    return 0;
}
