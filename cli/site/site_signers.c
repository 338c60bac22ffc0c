/* `signers` has a public SSH key on each line, and clusters/NAME.signers has further keys for a
 * single cluster. A loaded site has them all in `signers`.
 *
 * Only a directory has signers that count. The same file in a stored version serves diffs. */
#include <errno.h>
#include <fnmatch.h>

#include "diagnostic.h"
#include "escape.h"
#include "saved_text.h"
#include "signer_line.h"
#include "site.h"

enum {
    SIGNERS_MAX = 100, /* each group has a statement with all of them, and so has a token */
    NAME_BYTES_MAX = 64,
};

bool site_is_cluster_signers(const char *path)
{
    return fnmatch(SITE_CLUSTERS_DIRECTORY "/?*." SITE_SIGNERS_FILE, path, FNM_PATHNAME) == 0;
}

static bool contains(struct bytes text, const char *part)
{
    return bytes_find(text, bytes_str(part), 0) < text.len;
}

/* cat puts the byte order mark of each file in front of its key. */
static struct bytes skip_blanks(struct bytes line)
{
    const struct bytes mark = BYTES_LITERAL("\xef\xbb\xbf");

    line = bytes_starts_with(line, mark) ? bytes_skip(line, mark.len) : line;
    while (line.len > 0 && (line.data[0] == ' ' || line.data[0] == '\t')) {
        line = bytes_skip(line, 1);
    }
    return line;
}

static int add_key(struct site *s, struct bytes line, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf name = {0};
    struct pairs *all = &s->signers;
    struct signer_line signer;

    if (contains(line, "PRIVATE KEY-----") || contains(line, "PuTTY-User-Key-File")) {
        return err_set(reterr, -EINVAL,
            "this is a private key, which must stay secret; put its .pub file here");
    }
    if (contains(line, "BEGIN SSH2 PUBLIC KEY")) {
        return err_set(
            reterr, -EINVAL, "this key has PuTTY's format; convert it with: ssh-keygen -i -f FILE");
    }
    if (signer_line_parse(line, &signer, reterr) < 0) {
        return -EINVAL;
    }
    if (pairs_get(*all, signer.key.text) != NULL) {
        return 0;
    }
    if (all->keys.n == SIGNERS_MAX) {
        return err_set(reterr, -EINVAL,
            "a site may have at most %d signers; let CI sign for the others", SIGNERS_MAX);
    }
    while (signer.name.len > 0 && name.len < NAME_BYTES_MAX) {
        text_escape_one(&name, &signer.name);
    }
    pairs_add(&s->signers_memory, all, signer.key.text,
        name.len > 0 ? strbuf_cstr(&name) : signer.key.text);
    return 0;
}

static int add_file(
    struct site *s, const struct tree_entry *file, struct strbuf *merged, struct err *reterr)
{
    const char *path = (const char *)file->key.data;
    _cleanup_strbuf_ struct strbuf text = {0};
    int r = saved_text_decode(file->value, path, &text, reterr);
    struct bytes rest = strbuf_bytes(&text);

    for (size_t number = 1; r == 0 && rest.len > 0; number++) {
        const struct bytes line = skip_blanks(bytes_cut(&rest, '\n'));

        if (line.len > 0 && line.data[0] != '#') {
            r = add_key(s, line, reterr);
        }
        if (r != 0) {
            err_locate(reterr, AT_LINE(path, number));
        }
        strbuf_append_bytes(merged, line);
        strbuf_append_char(merged, '\n');
    }
    return r;
}

int site_signers_parse(struct site *s, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf merged = {0};
    const char *found = NULL;

    (void)tree_sort(&s->files);
    for (size_t i = s->files.n; i-- > 0;) {
        struct tree_entry *file = &s->files.entries[i];
        const char *path = (const char *)file->key.data;

        if (strcmp(path, SITE_SIGNERS_FILE) != 0 && !site_is_cluster_signers(path)) {
            continue;
        }
        if (add_file(s, file, &merged, reterr) < 0) {
            return -EINVAL;
        }
        file->is_deleted = true;
        found = path;
    }
    if (found == NULL) {
        return 0;
    }
    if (!site_is_signed(s)) {
        return err_at(reterr, -EINVAL, AT_FILE(found),
            "this file has no key; add a line such as ~/.ssh/id_ed25519.pub has, or remove the "
            "file");
    }
    tree_add(&s->files,
        (struct tree_entry){
            .key = BYTES_LITERAL(SITE_SIGNERS_FILE), .value = strbuf_bytes(&merged)});
    (void)tree_sort(&s->files);
    return 0;
}
