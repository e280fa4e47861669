/* SPDX-License-Identifier: Apache-2.0 */
/* The safety rules that a simulation can switch off, to show that it notices. README.md explains each. */
#ifndef TOKKI_CLUSTER_REPLICA_RULES_H
#define TOKKI_CLUSTER_REPLICA_RULES_H

enum replica_rule {
    RULE_NONE,
    RULE_READ1ST,
    RULE_REFUSE,
    RULE_STOREID,
    RULE_CUTASK,
    RULE_MATCHED,
    RULE_SYNCACK,
    RULE_SYNCOWN,
    RULE_CUTEPOCH,
    RULE_JOINNEED,
    RULE_SHRWAIT,
    RULE_UNKNOWN,
    RULE_CAUGHT,
    RULE_INHERIT,
    RULE_INC,
    RULE_FRESH,
    RULE_WAITOLD,
    RULE_JOINOLD,
    RULE_WHOLE,
    RULE_NAMED,
    RULE_QMAJ,
    RULE_TOUCH,
    RULE_TOUCHALL,
    RULE_KEYTOO,
    RULE_UNCLALL,
    RULE_UNCLWAIT,
    RULE_GROWOWN,
    RULE_GROWSENT,
    RULE_HOLES,
    RULE_RECEIPT,
    RULE_PASSED,
    RULE_DUPWAIT,
    RULE_PASSID,
    RULE_LOSTID,
    RULE_REPLACEWAIT,
    RULE_REPLACEOLD,
    RULE_OVERTAKEN,
    RULE_NOGAP,
    RULE_YIELD,
    RULE_KEEPCOMMIT,
    RULE_WENTBACK,
    RULE_RESCUE,
    RULE_UNWITNESSED,
    RULE_RESIGN,
    RULE_WITNESS,
    RULE_UNCHECKED,
    RULE_CLAIMWAIT,
    RULE_CLAIMEND,
    RULE_CLAIMNAME,
    RULE_CLAIMLATE,
    RULE_CLAIMSTALE,
    RULE_PURGEWAIT,
    REPLICA_RULES,
};

/* Only test builds can break a rule. */
#ifdef TOKKI_FAULTS
#define CAN_BREAK_RULES true
#else
#define CAN_BREAK_RULES false
#endif
#define OBEYS(replica, rule) (!CAN_BREAK_RULES || (replica)->host->broken_rule != (rule))

#endif
