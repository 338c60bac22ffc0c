/* age and ansible-vault begin a file with a fixed text. A file of sops stays valid YAML or JSON,
 * and gains the key sops.mac. A single encrypted value within a plain file is data, and passes. */
#include "encrypted.h"

#include <errno.h>
#include <fnmatch.h>

#include "saved_text.h"
#include "tree_text.h"

static bool is_of_sops(struct bytes text)
{
    _cleanup_tree_ struct tree values = {0};
    _cleanup_err_ struct err e = {0};

    if (bytes_find(text, BYTES_LITERAL("ENC["), 0) >= text.len) {
        return false;
    }
    if (bytes_find(text, BYTES_LITERAL("\nsops_mac=ENC["), 0) < text.len) { /* its .env form */
        return true;
    }
    return tree_text_read(&values, text, "", &e) == 0 &&
        tree_find(&values, BYTES_LITERAL("sops/mac")) != NULL;
}

/* NULL for a plain text. */
static const char *decrypting_command(struct bytes text)
{
    while (text.len > 0 && (text.data[0] == ' ' || text.data[0] == '\n')) {
        text = bytes_skip(text, 1);
    }
    if (bytes_starts_with(text, BYTES_LITERAL("age-encryption.org/v1")) ||
        bytes_starts_with(text, BYTES_LITERAL("-----BEGIN AGE ENCRYPTED FILE-----"))) {
        return "age -d -i KEY";
    }
    if (bytes_starts_with(text, BYTES_LITERAL("$ANSIBLE_VAULT;"))) {
        return "ansible-vault view";
    }
    return is_of_sops(text) ? "sops --decrypt" : NULL;
}

int encrypted_refuse(struct bytes contents, const char *name, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf text = {0};
    const bool is_text = saved_text_decode(contents, name, &text, NULL) == 0;
    const char *command = decrypting_command(is_text ? strbuf_bytes(&text) : contents);

    if (command == NULL) {
        return 0;
    }
    return err_set(reterr, -EINVAL,
        "%s is still encrypted, and Decree decrypts nothing. Keep the file outside the site, and "
        "run: %s FILE | decree apply SITE --secrets - --yes",
        name, command);
}

int encrypted_refuse_files(const struct tree *files, const char *directory, struct err *reterr)
{
    for (size_t i = 0; i < files->n; i++) {
        const struct tree_entry *e = &files->entries[i];
        const char *name = (const char *)e->key.data;
        _cleanup_free_ char *path = xasprintf("%s/%s", directory, name);
        const bool is_meant = fnmatch("*.@(age|enc|sops|vault)?(.*)", name, FNM_EXTMATCH) == 0;

        if (is_meant || e->is_skipped || name[0] == '.') {
            continue;
        }
        if (encrypted_refuse(e->value, path, reterr) < 0) {
            return -EINVAL;
        }
    }
    return 0;
}
