/* Later applies must know what this directory has seen (cli/changeset/stops/seen.h). A version
 * records that itself. An apply of the unchanged site writes no version, and leaves a note. */
#include "apply_seen.h"

#include "checkout.h"
#include "link_mark.h"

/* Scripts may come from a new directory each time, while no new version drops their notes. */
constexpr size_t NOTES_MAX = 50;

void apply_seen_name_files(struct apply *a)
{
    const struct tree *files = &a->change.site.files;
    struct texts changed = {};

    if (!a->policy.reads_directory || !a->policy.writes || !git_is_id(a->record.checkout.commit)) {
        return;
    }
    for (const struct tree_entry *e = files->entries; e < files->entries + files->n; e++) {
        const char *path = (const char *)e->key.data;

        if (!same_value(e, tree_find(&a->store.last.files, e->key)) && !site_is_own_file(path) &&
            !path_has_link_mark(path)) {
            texts_add(&a->memory, &changed, path);
        }
    }
    a->record.file_ids = checkout_name_files(&a->memory, a->options.directory, changed);
}

/* Each directory, and all jobs of a user, have one note for a version. The caller frees the key. */
static char *key_of(const struct version_record *note)
{
    _cleanup_free_ char *version = version_key(VERSIONS_SEEN, note->number);
    _cleanup_free_ char *source =
        xasprintf("%s\n%s", note->user, note->checkout.is_job ? "" : note->checkout.place);

    return xasprintf("%s/%s", version, site_digest(bytes_str(source)).text);
}

static bool says_the_same(const struct version_record *stored, const struct version_record *note)
{
    _cleanup_free_ char *stored_key = key_of(stored), *key = key_of(note);

    if (stored->left != 0 || strcmp(stored_key, key) != 0) {
        return false;
    }
    return strcmp(stored->checkout.commit, note->checkout.commit) == 0 &&
        stored->checkout.has_changes == note->checkout.has_changes &&
        stored->n_settled >= note->n_settled;
}

static bool is_noted(const struct snapshot *s, const struct version_record *note)
{
    for (size_t i = 0; i < s->seen_notes.n; i++) {
        if (says_the_same(&s->seen_notes.all[i], note)) {
            return true;
        }
    }
    return note->n_settled == 0 && says_the_same(s->head, note);
}

static void drop_oldest(const struct versions *notes, const char *own_key, json_t *operations)
{
    const struct version_record *oldest = notes->all;
    _cleanup_free_ char *key = nullptr;

    for (size_t i = 1; i < notes->n; i++) {
        oldest = notes->all[i].revision < oldest->revision ? &notes->all[i] : oldest;
    }
    key = key_of(oldest);
    if (strcmp(key, own_key) != 0) {
        (void)json_array_append_new(operations,
            json_pack("{s:o}", "request_delete_range", v3_keys(bytes_str(key), (struct bytes){})));
    }
}

json_t *apply_seen_note(const struct apply *a)
{
    const struct version_record note = {.number = a->store.head->number,
        .time_ms = a->record.time_ms,
        .author = a->record.author,
        .user = a->store.user,
        .checkout = a->change.record.checkout,
        .settled = a->change.record.settled,
        .n_settled = a->change.record.n_settled};
    _cleanup_free_ char *key = nullptr, *text = nullptr;
    json_t *operations = json_array();

    if (!a->policy.reads_directory || note.number == 0 || is_noted(&a->store, &note)) {
        return operations;
    }
    key = key_of(&note);
    text = version_record_format(&note);
    (void)json_array_append_new(operations, v3_put_operation(bytes_str(key), bytes_str(text), 0));
    if (a->store.seen_notes.n >= NOTES_MAX) {
        drop_oldest(&a->store.seen_notes, key, operations);
    }
    return operations;
}
