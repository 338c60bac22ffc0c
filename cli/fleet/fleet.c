#include "fleet.h"

#include "command_line.h"

#include <stdio.h>
#include <string.h>

#include "alloc.h"
#include "shell_word.h"

void fleet_deinit(struct fleet *f)
{
    for (size_t i = 0; i < f->n; i++) {
        (void)host_record_free(f->hosts[i]);
    }
    free(f->hosts);
    *f = (struct fleet){0};
}

static int compare_name(const void *name, const void *host)
{
    return strcmp(name, (*(struct host_record *const *)host)->head.name);
}

const struct host_record *fleet_find(const struct fleet *f, const char *name)
{
    struct host_record **found =
        f->n > 0 ? bsearch(name, f->hosts, f->n, sizeof(*f->hosts), compare_name) : NULL;

    return found != NULL ? *found : NULL;
}

char *fleet_silence_remedy(const char *name, const struct host_record *record)
{
    const bool needs_store = record != NULL && record->head.is_beside_member;
    _cleanup_free_ char *word = shell_word(name);

    return xasprintf("start its agent%s, or run decree hosts forget %s%s",
        needs_store ? " (and its store, if decree member list has it)" : "", name[0] == '-' ? "-- " : "", word);
}

void fleet_warn(const struct fleet *f)
{
    if (!f->has_majority) {
        (void)fprintf(stderr,
            "decree: the store has no majority. These are the newest data of a single member, and "
            "hosts that fell silent since may be missing.\n");
    } else if (f->n == 0) {
        (void)fprintf(stderr, "decree: no such host has reported to this store\n");
    }
}
