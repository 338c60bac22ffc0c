/* Takes any bytes as the file of decree backup. An accepted file ends with its snapshot. */
#include "fuzz.h"

#include <sys/stat.h>

#include "backup_file.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    _cleanup_free_ char *copy = memcpy(xmalloc(size + 1), size > 0 ? (const void *)data : "", size);
    _cleanup_backup_ struct backup backup = BACKUP_INIT;
    _cleanup_err_ struct err e = {0};
    FILE *in = fmemopen(copy, size, "r");
    struct stat st;

    decree_assert(in != NULL);
    if (backup_parse(in, "file", &backup, &e) == 0) {
        decree_assert(fstat(backup.fd, &st) == 0 && (size_t)st.st_size < size);
    } else {
        decree_assert(e.text != NULL);
    }
    (void)fclose(in);
    return 0;
}
