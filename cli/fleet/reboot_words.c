#include "reboot_words.h"

#include "fleet_pages.h"
#include "hint.h"
#include "lasting_lock.h"
#include "table.h"

char *reboot_words_describe(const struct reboot_status *status)
{
    _cleanup_free_ char *sentence = reboot_status_sentence(status);
    struct strbuf text = {};

    if (status->phase == REBOOT_NONE) {
        return xstrdup("");
    }
    strbuf_printf(&text, "%s; ordered by %s at %s", sentence, status->by,
        text_time((uint64_t)status->order_ms).text);
    if (status->reason[0] != '\0') {
        strbuf_printf(&text, ": %s", status->reason);
    }
    if (status->gap[0] != '\0') {
        strbuf_printf(&text, "; untested: %s", status->gap);
    }
    return strbuf_take_cstr(&text);
}

static void print_failure(const struct host_head *head)
{
    _cleanup_free_ char *name = text_escaped(bytes_str(head->name));
    _cleanup_free_ char *by = text_escaped(bytes_str(head->reboot.by));
    _cleanup_free_ char *detail = text_escaped(bytes_str(head->reboot.detail));

    text_printf(stdout,
        "%s fails since its reboot, which %s ordered at %s, and holds back all further reboots:\n"
        "  %s\n"
        "It passed before, so look at what its boot has changed, such as upgraded packages. It\n"
        "returns by itself after the repair. To let it in as it is, run there: sudo decree reboot "
        "--release\n\n",
        name, by, text_time((uint64_t)head->reboot.order_ms).text, detail);
}

bool reboot_words_print_failed(const struct fleet *fleet)
{
    bool has_any = false;

    for (size_t i = 0; i < fleet->n; i++) {
        if (fleet->hosts[i]->is_alive && fleet->hosts[i]->head.reboot.has_failed) {
            print_failure(&fleet->hosts[i]->head);
            has_any = true;
        }
    }
    return has_any;
}

void reboot_words_print_holders(struct cli *cli)
{
    json_auto_t *holders = json_array(), *seen = json_object();

    /* A user without the permission for locks gets no line. */
    (void)lasting_locks_list(cli->rpc, holders, nullptr);
    v3_for_each (holder, holders) {
        const char *name = v3_text(holder, "agent");
        _cleanup_fleet_ struct fleet fleet = {};

        if (json_object_get(seen, name) == nullptr && fleet_is_single(name) &&
            fleet_read(cli, name, &fleet, nullptr) == 0) {
            (void)reboot_words_print_failed(&fleet);
        }
        (void)json_object_set_new(seen, name, json_true());
    }
}
