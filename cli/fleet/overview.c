/* Each state has its own share of the list, so that a thousand silent hosts cannot hide the single
 * host that refuses. */
#include "overview.h"

#include <unistd.h>

#include "v3.h"

enum { WHOLE_HOSTS_MAX = 50, STATE_HOSTS_MAX = 10 };

struct overview overview_make(FILE *out, size_t n_hosts)
{
    return (struct overview){.is_brief = n_hosts > WHOLE_HOSTS_MAX && isatty(fileno(out)) == 1,
        .out = out,
        .counts = json_object(),
        .troubled = json_object(),
        .n_hosts = n_hosts};
}

void overview_deinit(struct overview *o)
{
    json_decref(o->counts);
    json_decref(o->troubled);
}

bool overview_add(struct overview *o, const char *state, bool is_troubled)
{
    int64_t n = v3_int(o->troubled, state) + is_troubled;
    bool is_shown = !o->is_brief || (is_troubled && n <= STATE_HOSTS_MAX);

    (void)json_object_set_new(o->troubled, state, json_integer(n));
    (void)json_object_set_new(o->counts, state, json_integer(v3_int(o->counts, state) + 1));
    o->n_shown += is_shown;
    return is_shown;
}

void overview_print(const struct overview *o, const struct table *t)
{
    const json_t *count;
    const char *state;

    if (!o->is_brief) {
        table_print(t, o->out);
        return;
    }
    (void)fprintf(o->out, "%zu hosts", o->n_hosts);
    json_object_foreach(o->counts, state, count)
    {
        (void)fprintf(o->out, ", %lld %s", (long long)json_integer_value(count), state);
    }
    (void)fputs("\n\n", o->out);
    if (o->n_shown > 0) {
        table_print(t, o->out);
    }
    if (o->n_shown < o->n_hosts) {
        (void)fprintf(o->out, "%zu hosts are not listed. To list all, append: | cat\n",
            o->n_hosts - o->n_shown);
    }
}
