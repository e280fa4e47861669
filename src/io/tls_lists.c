/* SPDX-License-Identifier: Apache-2.0 */
/* Decides from the revocation lists of all sources whether a certificate is revoked.
 *
 * OpenSSL looks a certificate up in only one list of its issuer's name. That could be a namesake's, a delta, or an older
 * one, and so admit a revoked client. So OpenSSL only finds out whether a current list covers the certificate. Here every
 * authentic list can revoke it, whatever its dates and its scope. */
#include "base/bug.h"
#include "io/tls_internal.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>

/* A serial number of this many bytes is random, so two CAs do not both choose it. */
#define RANDOM_SERIAL_BYTES 8

void tls_add_lists(X509_STORE_CTX *verification, STACK_OF(X509_CRL) * lists)
{
    BUG_ON(X509_STORE_CTX_set_app_data(verification, lists) != 1, "OpenSSL has no memory");
}

/* Returns the store's lists and the added ones of this issuer. The caller frees them. */
static STACK_OF(X509_CRL) * gather(const X509_STORE_CTX *verification, const X509_NAME *issuer)
{
    const STACK_OF(X509_CRL) *added = X509_STORE_CTX_get_app_data(verification);
    STACK_OF(X509_CRL) *lists = X509_STORE_CTX_get1_crls(verification, issuer);

    if (!lists)
        lists = sk_X509_CRL_new_null();
    for (int i = 0; i < sk_X509_CRL_num(added); i++) {
        X509_CRL *list = sk_X509_CRL_value(added, i);

        if (X509_NAME_cmp(X509_CRL_get_issuer(list), issuer) == 0)
            BUG_ON(X509_CRL_up_ref(list) != 1 || sk_X509_CRL_push(lists, list) <= 0,
                   "OpenSSL has no memory");
    }
    return lists;
}

/* ---- one list ---- */

static bool has_extension(const X509_CRL *list, int nid)
{
    return X509_CRL_get_ext_by_NID(list, nid, -1) >= 0;
}

static bool is_delta(const X509_CRL *list)
{
    return has_extension(list, NID_delta_crl);
}

static const ASN1_OCTET_STRING *extension_of(const X509_CRL *list, int nid)
{
    return X509_EXTENSION_get_data(X509_CRL_get_ext(list, X509_CRL_get_ext_by_NID(list, nid, -1)));
}

static bool agree_on(const X509_CRL *a, const X509_CRL *b, int nid)
{
    if (!has_extension(a, nid) || !has_extension(b, nid))
        return has_extension(a, nid) == has_extension(b, nid);
    return ASN1_OCTET_STRING_cmp(extension_of(a, nid), extension_of(b, nid)) == 0;
}

static bool has_unknown_critical_extension(const X509_CRL *list)
{
    for (int at = -1; (at = X509_CRL_get_ext_by_critical(list, 1, at)) >= 0;) {
        int nid = OBJ_obj2nid(X509_EXTENSION_get_object(X509_CRL_get_ext(list, at)));

        if (nid != NID_delta_crl && nid != NID_issuing_distribution_point &&
            nid != NID_authority_key_identifier)
            return true;
    }
    return false;
}

/* The numbers decide between two lists of the same second. */
static bool is_later(const X509_CRL *list, const X509_CRL *other)
{
    int order = ASN1_TIME_compare(X509_CRL_get0_lastUpdate(list), X509_CRL_get0_lastUpdate(other));
    ASN1_INTEGER *number = X509_CRL_get_ext_d2i(list, NID_crl_number, NULL, NULL);
    ASN1_INTEGER *other_number = X509_CRL_get_ext_d2i(other, NID_crl_number, NULL, NULL);

    if (order == 0 && number && other_number)
        order = ASN1_INTEGER_cmp(number, other_number);
    ASN1_INTEGER_free(number);
    ASN1_INTEGER_free(other_number);
    return order > 0;
}

bool tls_list_replaces(const X509_CRL *list, const X509_CRL *other)
{
    return X509_CRL_cmp(list, other) == 0 && is_delta(list) == is_delta(other) &&
           agree_on(list, other, NID_authority_key_identifier) &&
           agree_on(list, other, NID_issuing_distribution_point) && !is_later(other, list);
}

static bool is_signed_by(X509_CRL *list, X509 *authority)
{
    return X509_CRL_verify(list, X509_get0_pubkey(authority)) == 1;
}

enum entry { ENTRY_NONE, ENTRY_RELEASED, ENTRY_HELD, ENTRY_REVOKED };

static enum entry entry_of(X509_CRL *list, X509 *certificate)
{
    X509_REVOKED *entry;
    int found = X509_CRL_get0_by_cert(list, &entry, certificate);
    ASN1_ENUMERATED *reason;
    bool is_held;

    if (found != 1)
        return found == 0 ? ENTRY_NONE : ENTRY_RELEASED;
    reason = X509_REVOKED_get_ext_d2i(entry, NID_crl_reason, NULL, NULL);
    is_held = reason && ASN1_ENUMERATED_get(reason) == CRL_REASON_CERTIFICATE_HOLD;
    ASN1_ENUMERATED_free(reason);
    return is_held ? ENTRY_HELD : ENTRY_REVOKED;
}

/* ---- all lists of an issuer ---- */

struct inquiry {
    X509_STORE_CTX *verification;
    X509 *certificate;
    X509 *issuer;
    STACK_OF(X509_CRL) * lists;
};

static bool has_own_list(const struct inquiry *self)
{
    for (int i = 0; i < sk_X509_CRL_num(self->lists); i++)
        if (is_signed_by(sk_X509_CRL_value(self->lists, i), self->issuer))
            return true;
    return false;
}

/* After a rollover, a CA signs with its new key for the certificates of its old one. But a trusted namesake may also be
 * another CA that counts its serial numbers from the same start, and then each has its own list. */
static bool is_authentic(const struct inquiry *self, X509_CRL *list)
{
    STACK_OF(X509) * namesakes;
    bool is_signed = false;

    if (is_signed_by(list, self->issuer))
        return true;
    if (ASN1_STRING_length(X509_get0_serialNumber(self->certificate)) < RANDOM_SERIAL_BYTES &&
        has_own_list(self))
        return false;
    namesakes = X509_STORE_CTX_get1_certs(self->verification, X509_CRL_get_issuer(list));
    for (int i = 0; i < sk_X509_num(namesakes) && !is_signed; i++)
        is_signed = is_signed_by(list, sk_X509_value(namesakes, i));
    sk_X509_pop_free(namesakes, X509_free);
    return is_signed;
}

/* A delta list, or one of another scope, says nothing of the certificates that it does not name. */
static bool lifts_hold(const struct inquiry *self, X509_CRL *list, const X509_CRL *holding)
{
    enum entry entry = entry_of(list, self->certificate);
    bool is_whole = !is_delta(list) && (!has_extension(list, NID_issuing_distribution_point) ||
                                        agree_on(list, holding, NID_issuing_distribution_point));

    return (entry == ENTRY_RELEASED || (entry == ENTRY_NONE && is_whole)) &&
           is_later(list, holding) && X509_cmp_current_time(X509_CRL_get0_lastUpdate(list)) < 0 &&
           !has_unknown_critical_extension(list) && is_signed_by(list, self->issuer);
}

static bool is_lifted(const struct inquiry *self, X509_CRL *holding)
{
    if (entry_of(holding, self->certificate) != ENTRY_HELD)
        return false;
    for (int i = 0; i < sk_X509_CRL_num(self->lists); i++)
        if (lifts_hold(self, sk_X509_CRL_value(self->lists, i), holding))
            return true;
    return false;
}

static bool revokes(const struct inquiry *self, X509_CRL *list)
{
    return entry_of(list, self->certificate) >= ENTRY_HELD && is_authentic(self, list) &&
           !is_lifted(self, list);
}

bool tls_is_revoked(X509_STORE_CTX *verification, X509 *certificate, X509 *issuer)
{
    struct inquiry self = {verification, certificate, issuer, NULL};
    bool is_revoked = false;

    (void)ERR_set_mark();
    self.lists = gather(verification, X509_get_issuer_name(certificate));
    for (int i = 0; i < sk_X509_CRL_num(self.lists) && !is_revoked; i++)
        is_revoked = revokes(&self, sk_X509_CRL_value(self.lists, i));
    sk_X509_CRL_pop_free(self.lists, X509_CRL_free);
    (void)ERR_pop_to_mark();
    return is_revoked;
}

X509 *tls_current_issuer(const X509_STORE_CTX *verification)
{
    const STACK_OF(X509) *chain = X509_STORE_CTX_get0_chain(verification);

    return sk_X509_value(
        chain, MIN(X509_STORE_CTX_get_error_depth(verification) + 1, sk_X509_num(chain) - 1));
}

bool tls_hold_is_lifted(X509_STORE_CTX *verification, X509 *certificate)
{
    struct inquiry self = {verification, certificate, tls_current_issuer(verification),
                           gather(verification, X509_get_issuer_name(certificate))};
    bool is_over = is_lifted(&self, X509_STORE_CTX_get0_current_crl(verification));

    sk_X509_CRL_pop_free(self.lists, X509_CRL_free);
    return is_over;
}

/* OpenSSL asks for the lists of the certificate at the current depth. It checks the signature of the one that it takes, so a
 * single list, which may be large, is not checked here too. */
static STACK_OF(X509_CRL) * find_covering(const X509_STORE_CTX *verification, const X509_NAME *name)
{
    STACK_OF(X509_CRL) * lists;
    bool has_choice;

    (void)ERR_set_mark();
    lists = gather(verification, name);
    has_choice = sk_X509_CRL_num(lists) > 1;
    for (int i = sk_X509_CRL_num(lists); i-- > 0;) {
        X509_CRL *list = sk_X509_CRL_value(lists, i);

        if (is_delta(list) || (has_choice && !is_signed_by(list, tls_current_issuer(verification))))
            X509_CRL_free(sk_X509_CRL_delete(lists, i));
    }
    (void)ERR_pop_to_mark();
    return lists;
}

void tls_offer_covering_lists(X509_STORE *store)
{
    X509_STORE_set_lookup_crls(store, find_covering);
}
