/* A rollback is typed in a hurry, and may do more or less than the user thinks. These notices say
 * so, with the other command. A person is then asked, and a script goes on. */
#include "shell_word.h"
#include "stages.h"

enum { PUTS_NAMED_MAX = 10 };

static void name_versions(struct changeset *c)
{
    notice_news(c, "This undoes %zu versions:\n", rollback_count_undone(c));
    for_each_undone(v, c)
    {
        _cleanup_free_ char *changes = texts_brief(v->changes);
        _cleanup_free_ char *line = xasprintf("%" PRId64 " by %s: %s", v->number,
            version_record_user(v), v->message[0] != '\0' ? v->message : changes);
        _cleanup_free_ char *escaped = text_escaped(bytes_str(line));

        if (v->changes.n > 0) {
            notice_news(c, "  version %s\n", escaped);
        }
    }
    notice_news(c, "To undo one of them, and keep the rest: decree rollback --only VERSION\n");
}

static bool is_newer_put(const struct changeset *c, const struct value_change *v)
{
    if (v->action != VALUE_KEPT || v->k.before == NULL || v->k.before->is_leased) {
        return false;
    }
    return v->k.before->revision > c->store->head->revision;
}

static void name_put(struct changeset *c, const struct tree_entry *put)
{
    _cleanup_free_ char *name = text_escaped(put->key), *word = shell_word(name);

    notice_news(c,
        "%s was put after version %" PRId64 ", and keeps that value.\n"
        "If that put is the fault: decree revert %s --rev %" PRId64 "\n",
        name, c->store->head->number, word, put->revision - 1);
}

void doubts_find(struct changeset *c)
{
    size_t n_puts = 0;

    if (!c->policy.goes_back || !c->is_changed) {
        return;
    }
    if (rollback_count_undone(c) > 1) {
        c->back.is_doubtful = true;
        name_versions(c);
    }
    for (const struct value_change *v = c->values; v < c->values + c->n_values; v++) {
        if (is_newer_put(c, v) && n_puts++ < PUTS_NAMED_MAX) {
            c->back.is_doubtful = true;
            name_put(c, v->k.before);
        }
    }
}
