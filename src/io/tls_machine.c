/* SPDX-License-Identifier: Apache-2.0 */
/* The places are looked at anew each time, so authorities that are installed later need no restart. */
#include "io/tls_machine.h"

#include "base/attr.h"

#include <dirent.h>
#include <openssl/x509.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define HASH_DIGITS 8U

static const char *find_bundle(void)
{
    const char *const places[] = {
        X509_get_default_cert_file(),
        "/etc/ssl/certs/ca-certificates.crt",                /* Debian, Ubuntu, Alpine, Arch */
        "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", /* Fedora, RHEL */
        "/etc/pki/tls/certs/ca-bundle.crt",                  /* the same, and Amazon Linux */
        "/etc/ssl/ca-bundle.pem",                            /* SUSE */
        "/etc/ssl/cert.pem",                                 /* those with LibreSSL's layout */
    };

    for (size_t i = 0; i < ARRAY_LEN(places); i++)
        if (access(places[i], R_OK) == 0)
            return places[i];
    return NULL;
}

/* OpenSSL looks only at files with names like 5ed36f99.0. Some distributions have the directory, but only bundles in it. */
static bool has_hashed_files(const char *path)
{
    DIR *directory = opendir(path);
    const struct dirent *entry;
    bool has = false;

    if (!directory)
        return false;
    while (!has && (entry = readdir(directory)))
        has = strspn(entry->d_name, "0123456789abcdef") == HASH_DIGITS &&
              entry->d_name[HASH_DIGITS] == '.';
    closedir(directory);
    return has;
}

static const char *find_directory(void)
{
    const char *const places[] = {X509_get_default_cert_dir(), "/etc/ssl/certs"};

    for (size_t i = 0; i < ARRAY_LEN(places); i++)
        if (has_hashed_files(places[i]))
            return places[i];
    return NULL;
}

struct tls_machine tls_machine_find(void)
{
    const char *bundle = getenv(X509_get_default_cert_file_env());
    const char *directory = getenv(X509_get_default_cert_dir_env());

    return (struct tls_machine){.bundle = bundle ? bundle : find_bundle(),
                                .directory = directory ? directory : find_directory()};
}
