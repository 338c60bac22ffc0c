#include "first_services.h"

#include "record_store.h"
#include "state_queue.h"

bool first_services_has_files(const struct state_dir *dir, const struct service *s)
{
    _cleanup_record_set_ struct record_set record = record_store_service(dir, s->name);

    return s->group != nullptr && record.revision != 0;
}

bool first_services_note(const struct state_dir *dir, const struct service *s, bool is_host_new)
{
    _cleanup_strbuf_ struct strbuf unused = {};

    if (s->group == nullptr) {
        return false;
    }
    if (state_queue_read(dir, STATE_FIRST, s->name, &unused)) {
        return true;
    }
    if (is_host_new) {
        state_queue_write(dir, STATE_FIRST, s->name, BYTES_LITERAL("yes\n"));
    }
    return is_host_new;
}
