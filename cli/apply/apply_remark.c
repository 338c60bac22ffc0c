/* Some versions change no file or value of the site, and would have an empty row in `decree log`. A
 * remark says what they do on the hosts. It holds only names and never a value, since it is also in
 * the public record of the version. */
#include "apply_state.h"
#include "secret_keys.h"
#include "site_derived.h"

/* A roster lists the hosts of a group, and each of its lines begins with the name of a host. */
static struct str_list names_in(struct bytes roster)
{
    struct str_list names = {0};

    while (roster.len > 0) {
        struct bytes line = bytes_cut(&roster, '\n');
        const struct bytes name = bytes_cut(&line, ' ');
        _cleanup_free_ char *text = xstrndup((const char *)name.data, name.len);

        str_list_put(&names, text);
    }
    return names;
}

static void add_missing(const struct str_list *names, const struct str_list *in, const char *verb,
    const char *group, struct str_list *remarks)
{
    _cleanup_arena_ struct arena memory = {0};
    struct texts missing = {0};

    for (size_t i = 0; i < names->n; i++) {
        if (!str_list_has(in, names->items[i])) {
            texts_add(&memory, &missing, names->items[i]);
        }
    }
    if (missing.n > 0) {
        _cleanup_free_ char *hosts = texts_brief(missing);
        _cleanup_free_ char *remark =
            xasprintf("%s %s %s the group %s", hosts, missing.n == 1 ? "has" : "have", verb, group);

        str_list_put(remarks, remark);
    }
}

static void describe_roster(const struct value_change *v, struct str_list *remarks)
{
    const char *group =
        (const char *)layered_key_parse(v->k.key).setting.data + strlen(SITE_ROSTERS);
    _cleanup_str_list_ struct str_list before = names_in(v->earlier);
    _cleanup_str_list_ struct str_list after = names_in(v->k.after->value);

    add_missing(&after, &before, "joined", group, remarks);
    add_missing(&before, &after, "left", group, remarks);
}

static void describe_changed_hosts(const struct apply *a, struct str_list *remarks)
{
    json_auto_t *by_service = json_object();
    const char *service;
    const json_t *hosts;

    for (const struct plan_host *h = a->answers.hosts; h < a->answers.hosts + a->answers.n; h++) {
        for (size_t i = 0; i < h->answer.n_lines; i++) {
            if (h->answer.lines[i].service[0] != '\0') {
                names_add(by_service, h->answer.lines[i].service, h->name);
            }
        }
    }
    json_object_foreach(by_service, service, hosts)
    {
        _cleanup_free_ char *names = names_brief(hosts);
        _cleanup_free_ char *remark = xasprintf(
            "%s: %s on %s", service, a->options.repairs ? "repaired" : "applied again", names);

        str_list_put(remarks, remark);
    }
}

void apply_make_remark(struct apply *a)
{
    _cleanup_str_list_ struct str_list remarks = {0};
    _cleanup_free_ char *text = NULL;

    if (a->record.changes.n > 0 || a->record.left != 0) {
        return;
    }
    for (size_t i = 0; i < a->change.n_values; i++) {
        if (a->change.values[i].action == VALUE_ROSTER) {
            describe_roster(&a->change.values[i], &remarks);
        }
    }
    if (remarks.n == 0) {
        describe_changed_hosts(a, &remarks);
    }
    text = texts_brief((struct texts){(char *const *)remarks.items, remarks.n});
    a->record.remark = text_keep(&a->memory, text);
}
