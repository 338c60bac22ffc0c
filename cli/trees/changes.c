/* Finds changes in a single pass over two sorted trees, and prints them. changes_commit.c writes
 * them into a store. */
#include "changes.h"

#include "colour.h"
#include "commands.h"
#include "diff.h"
#include "table.h"

static bool is_wanted(struct key_change k, bool prune)
{
    if (k.after == NULL) {
        return prune && !k.before->is_leased;
    }
    return !k.after->is_leased && !k.after->is_skipped &&
        (k.before == NULL || !bytes_eq(k.before->value, k.after->value));
}

struct changes changes_between(
    struct selection where, const struct tree *before, const struct tree *after, bool prune)
{
    struct changes c = {.where = where, .revision = before->revision};

    for (size_t i = 0, j = 0; i < before->n || j < after->n;) {
        int order = i == before->n ? 1
            : j == after->n        ? -1
                                   : bytes_cmp(before->entries[i].key, after->entries[j].key);
        struct key_change k = {.key = order <= 0 ? before->entries[i].key : after->entries[j].key};

        k.before = order <= 0 ? &before->entries[i++] : NULL;
        k.after = order >= 0 ? &after->entries[j++] : NULL;
        if (is_wanted(k, prune)) {
            LIST_ADD(c.list, c.n) = k;
        }
    }
    return c;
}

void changes_deinit(struct changes *c)
{
    free(c->list);
}

static const char *action_of(const struct key_change *k)
{
    return k->before == NULL ? "add" : k->after == NULL ? "delete" : "change";
}

/* The complete key on a single line. The caller's. */
static char *label_of(struct selection s, struct bytes rest)
{
    _cleanup_strbuf_ struct strbuf key = {0};

    return text_escaped(selection_join(s, rest, &key));
}

json_t *changes_json(const struct changes *c, int64_t revision)
{
    _cleanup_strbuf_ struct strbuf key = {0};
    json_t *list = json_array();
    json_t *all = json_pack(
        "{s:o, s:o*}", "changes", list, "revision", revision != 0 ? v3_from_int(revision) : NULL);

    for (size_t i = 0; i < c->n; i++) {
        json_array_append_new(list,
            json_pack("{s:s, s:o}", "action", action_of(&c->list[i]), "key",
                v3_from_bytes(selection_join(c->where, c->list[i].key, &key))));
    }
    return all;
}

void changes_print(const struct changes *c, const struct cli *cli, int64_t revision)
{
    if (cli->format == OUTPUT_JSON) {
        json_auto_t *all = changes_json(c, revision);

        cmd_print_json(all);
        return;
    }
    for (size_t i = 0; i < c->n; i++) {
        _cleanup_free_ char *label = label_of(c->where, c->list[i].key);

        (void)printf("%-6s %s\n", action_of(&c->list[i]), label);
    }
}

static bool ends_line(const struct tree_entry *e)
{
    return e != NULL && e->value.len != 0 && e->value.data[e->value.len - 1] == '\n';
}

static bool is_binary(const struct tree_entry *e)
{
    return e != NULL && memchr(e->value.data, 0, e->value.len) != NULL;
}

static struct diff_side side_of(
    const struct tree_entry *e, const char *label, const char *ending, struct strbuf *memory)
{
    if (e == NULL) {
        return (struct diff_side){.label = "/dev/null"};
    }
    strbuf_append_bytes(memory, e->value);
    strbuf_append_str(memory, ending);
    return (struct diff_side){label, strbuf_bytes(memory)};
}

void changes_print_diff(const struct changes *c, const struct cli *cli, struct selection other,
    const struct tree_secrets *secrets)
{
    for (size_t i = 0; i < c->n; i++) {
        const struct key_change *k = &c->list[i];
        _cleanup_free_ char *old_label = label_of(c->where, k->key),
                            *new_label = label_of(other, k->key);
        _cleanup_strbuf_ struct strbuf old_text = {0}, new_text = {0}, out = {0};
        /* Most values end without a newline. diff should mention it only if the sides differ so. */
        const char *ending = ends_line(k->before) || ends_line(k->after) ? "" : "\n";
        struct diff_side before = side_of(k->before, old_label, ending, &old_text);
        struct diff_side after = side_of(k->after, new_label, ending, &new_text);

        if (tree_secrets_hide(secrets, c->where, k->key) ||
            tree_secrets_hide(secrets, other, k->key)) {
            strbuf_printf(&out, "Secret values %s and %s differ\n", before.label, after.label);
        } else if (is_binary(k->before) || is_binary(k->after)) {
            strbuf_printf(&out, "Binary values %s and %s differ\n", before.label, after.label);
        } else {
            diff_unified(before, after, &out);
        }
        if (cli->terminal) {
            colour_print_diff(strbuf_bytes(&out));
        } else {
            text_print(strbuf_bytes(&out), false);
        }
    }
}
