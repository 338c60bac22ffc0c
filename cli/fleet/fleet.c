#include "fleet.h"

#include <stdio.h>
#include <string.h>

#include "alloc.h"
#include "fleet_keys.h"
#include "fleet_pages.h"
#include "shell_word.h"

int fleet_read(struct cli *cli, const char *pattern, struct fleet *ret, struct err *reterr)
{
    _cleanup_fleet_pages_ struct fleet_pages pages = fleet_pages_begin(cli, pattern);
    int r = 0;

    *ret = (struct fleet){0};
    while (r == 0 && !pages.records.is_done) {
        r = fleet_pages_next(&pages, ret, reterr);
    }
    return r;
}

json_t *fleet_read_denied(struct cli *cli, const char *pattern)
{
    _cleanup_key_pages_ struct key_pages pages = {
        cli->rpc, FLEET_DENIED, FLEET_DENIED_END, .is_serializable = true};
    json_t *hosts = json_object();

    while (!pages.is_done) {
        json_auto_t *kvs = NULL;

        (void)key_pages_next(&pages, &kvs, NULL);
        v3_for_each (kv, kvs) {
            _cleanup_free_ char *name = key_behind(kv, FLEET_DENIED), *address = NULL;

            (void)v3_bytes(kv, "value", &address);
            if (fleet_selects(pattern, name)) {
                (void)json_object_set_new(hosts, name, text_json(address));
            }
        }
    }
    return hosts;
}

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

char *fleet_silence_remedy(const char *name)
{
    _cleanup_free_ char *word = shell_word(name);

    return xasprintf(
        "start its agent, or run decree hosts forget %s%s", name[0] == '-' ? "-- " : "", word);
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
