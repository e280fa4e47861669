/* SPDX-License-Identifier: Apache-2.0 */
/* OpenSSL does the encoding. */
#include "admin/json/json_base64.h"

#include "base/mem.h"

#include <openssl/evp.h>

json_t *base64_json(struct str bytes)
{
    char *text = mem_alloc((bytes.len + 2) / 3 * 4 + 1);
    int len = EVP_EncodeBlock((uint8_t *)text, (const uint8_t *)bytes.data, (int)bytes.len);
    json_t *json = json_stringn_nocheck(text, (size_t)len);

    mem_free(text);
    return json;
}
