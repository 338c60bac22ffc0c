/* The kept inputs of a service. The entry adds the checksum, or no input would get behind it. */
#include "codec.h"
#include "crc32c.h"
#include "fuzz.h"
#include "inputs.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    _cleanup_strbuf_ struct strbuf file = {0};
    _cleanup_inputs_ struct inputs *first = NULL, *second = NULL;

    enc_u32(&file, crc32c(0, data, size));
    strbuf_append(&file, data, size);
    first = inputs_decode(strbuf_bytes(&file));
    if (first != NULL) {
        strbuf_clear(&file);
        inputs_encode(first, &file);
        second = inputs_decode(strbuf_bytes(&file));
        decree_assert(
            second != NULL && second->stamp == first->stamp && inputs_differ(first, second) == 0);
        file.data[size % file.len] ^= 1;
        decree_assert(inputs_decode(strbuf_bytes(&file)) == NULL);
    }
    return 0;
}
