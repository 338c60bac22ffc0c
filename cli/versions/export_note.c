/* The note is read as an editor may have saved it. A broken note only makes less count as seen. */
#include "export_note.h"

#include <inttypes.h>

#include "alloc.h"
#include "file.h"
#include "saved_text.h"

constexpr size_t NOTE_BYTES_MAX = 1024;

void export_note_add(const struct version_record *v, struct tree *files)
{
    _cleanup_free_ char *text = xasprintf("%" PRId64 " %s\n", v->number, v->digest);

    tree_add(files,
        (struct tree_entry){.key = BYTES_LITERAL(EXPORT_NOTE_FILE), .value = bytes_str(text)});
    (void)tree_sort(files);
}

int64_t export_note_read(struct arena *a, const char *directory, const char **ret_digest)
{
    _cleanup_free_ char *path = xasprintf("%s/" EXPORT_NOTE_FILE, directory);
    _cleanup_strbuf_ struct strbuf saved = {}, text = {};
    struct stat st;
    char *digest = nullptr;
    int64_t number;

    /* Strangers may commit to the repository, so a link or a pipe is not read. */
    if (lstat(path, &st) < 0 || !S_ISREG(st.st_mode) ||
        file_read(path, NOTE_BYTES_MAX, &saved, nullptr) < 0 ||
        saved_text_decode(strbuf_bytes(&saved), path, &text, nullptr) < 0) {
        return 0;
    }
    number = strtoll(strbuf_cstr(&text), &digest, 10);
    digest += strspn(digest, " \t");
    *ret_digest = (const char *)arena_copy(a, bytes_make(digest, strcspn(digest, " \t\n"))).data;
    return number;
}
