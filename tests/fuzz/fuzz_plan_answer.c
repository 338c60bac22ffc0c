/* Takes any bytes as the record of a host and as its answer to a plan. The table must have no
 * control characters, and the host must not answer for another host. */
#include "fuzz.h"

#include "plan_answers.h"

#define SERVICE "{\"state\":\"ok\",\"keys\":[\"/web\"]}"

static void add_host(struct fleet *f, struct bytes text)
{
    struct host_record *r = host_record_parse(text);

    if (r != NULL) {
        r->is_alive = true;
        LIST_ADD(f->hosts, f->n) = r;
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    _cleanup_(fleet_deinit) struct fleet fleet = {0};
    _cleanup_(plan_answers_deinit) struct plan_answers a = {0};
    _cleanup_tree_ struct tree proposal = {0};
    _cleanup_free_ char *text = NULL;
    struct plan_wait wait = {0};
    size_t len = 0;
    FILE *out = open_memstream(&text, &len);

    add_host(&fleet, bytes_make(data, size));
    add_host(&fleet, BYTES_LITERAL("{\"host\":\"a\"}\n" SERVICE));
    add_host(&fleet, BYTES_LITERAL("{\"host\":\"b\"}\n" SERVICE));
    tree_add(&proposal, (struct tree_entry){.key = BYTES_LITERAL("/web/a")});
    a = plan_answers_expect(&fleet, &proposal, NULL);
    plan_wait_begin(&wait, plan_answers_hosts(&a), 0);
    (void)plan_answers_take(&a, &wait, "a", 1, bytes_make(data, size));
    decree_assert(plan_answers_count_against(&a) > 0);
    plan_answers_print(&a, size % 2 == 0, out);
    (void)fclose(out);
    for (size_t i = 0; i < len; i++) {
        decree_assert(text[i] == '\n' || ((uint8_t)text[i] >= ' ' && text[i] != 0x7f));
    }
    return 0;
}
