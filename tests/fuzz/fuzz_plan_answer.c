/* Takes any bytes as the record of a host and as its answer to a plan. The table must have no
 * control characters, and the host must not answer for another host. */
#include "fuzz.h"

#include "plan_answers.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    json_auto_t *hosts = json_pack("[o*]", json_loadb((const char *)data, size, 0, NULL));
    _cleanup_(plan_answers_deinit) struct plan_answers a = {0};
    _cleanup_tree_ struct tree proposal = {0};
    _cleanup_free_ char *text = NULL;
    size_t len = 0;
    FILE *out = open_memstream(&text, &len);

    for (int i = 0; i < 2; i++) {
        json_array_append_new(hosts,
            json_pack("{s:s, s:b, s:[{s:[s]}]}", "host", i == 0 ? "a" : "b", "alive", 1, "services",
                "keys", "/web"));
    }
    tree_add(&proposal, (struct tree_entry){.key = BYTES_LITERAL("/web/a")});
    a = plan_answers_expect(hosts, &proposal);
    (void)plan_answers_take(&a, "a", 1, bytes_make(data, size));
    decree_assert(plan_answers_count_against(&a) > 0);
    plan_answers_print(&a, out);
    (void)fclose(out);
    for (size_t i = 0; i < len; i++) {
        decree_assert(text[i] == '\n' || ((uint8_t)text[i] >= ' ' && text[i] != 0x7f));
    }
    return 0;
}
