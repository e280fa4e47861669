/* SPDX-License-Identifier: Apache-2.0 */
/* A script for each rule: it passes, and without that rule it breaks an invariant. */
#include "sim.h"

#include "base/log.h"

#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

struct scenario {
    const char *name;
    int rule;
    const char *breaks; /* the failure without the rule begins so */
    const char *script;
};

#define RESTART_0 "kill 0, heal 0; serves; "
#define RULE(name) #name, RULE_##name

static const struct scenario scenarios[] = {
    /* A candidate is taken out of the set while its proposal is on the way. */
    {RULE(REV), "(a)", "synced 012; mute 1, block 1 0; block 0 1; publish 0; heal 1"},
    /* The old leader greets a member that has just started. */
    {RULE(READ1ST), "(a)",
     "synced 012; deafen 0, mute 0, block 0 12, block 12 0; wait 3000; publish 1; pause 1, kill 2, "
     "heal 2, mute 2; free 0 2; wait 500"},
    /* The old leader greets a member of the new one. */
    {RULE(REFUSE), "(a)",
     "synced 012; deafen 0, mute 0, block 0 12, block 12 0; wait 3000; publish 1; free 0 2; wait "
     "500"},
    /* The only member that runs has a new disk. */
    {RULE(STOREID), "(a)", "synced 01; publish 0; kill 0, wipe 1, heal 1; wait 3000"},
    /* A member in sync is greeted again. */
    {RULE(CUTASK), "(a)", "synced 01; publish 0; reset 0 1"},
    /* An ACK from before a member was removed comes when it is added again, and its messages are on the way. */
    {RULE(MATCHED), "(a)",
     "synced 01; stall 1, publish 0; remove 0 1; hold-answers 0 1, add 0 1; free 0 1, hold 0 1; "
     "heal 1"},
    /* The follower dies before its disk has the message. */
    {RULE(SYNCACK), "(a)", "synced 01; stall 1, publish 0; kill 01, heal 1"},
    /* The leader does. */
    {RULE(SYNCOWN), "(a)", "synced 01; stall 0, publish 0; kill 01, heal 0"},
    /* Two leaders have given one sequence to different messages. */
    {RULE(CUTEPOCH), "(a)",
     "synced 01; mute 0, block 0 1; publish 0; kill 0; publish 1; heal 0, free 0 1"},
    /* A member is cut off while it joins. */
    {RULE(JOINNEED), "(a)",
     "synced 01; block 0 1; mute 0, free 0 1; wait 300; block 0 1; publish 0; heal 0"},
    /* The agreement does not answer when a member should leave. */
    {RULE(SHRWAIT), "(a)", "synced 01; mute 0, block 0 1; publish 0"},
    /* A proposal wins after a long silence. */
    {RULE(UNKNOWN), "(a)",
     "synced 01; block 0 1; mute 0, free 0 1; wait 300; block 0 1; wait 6000; publish 0; heal 0"},
    /* A member acknowledges a round, and a later one is committed. */
    {RULE(CAUGHT), "(a)",
     "synced 01; block 0 1; publish 0; stall 1, free 0 1; wait 100; hold 0 1, publish 0; heal 1"},
    /* A member comes back before the new leader has committed anything. */
    {RULE(INHERIT), "(a)",
     "synced 0123; block 01 2; publish 0; stall 3, publish 0; kill 0; free 1 2; wait 300"},
    /* The leader restarts without a message that its follower has. */
    {RULE(INC), "(b)", "synced 01; stall 0, publish 0; mute 1, kill 0, heal 0; publish 0"},
    /* The old leader hears nothing, and gets a consumer much later. */
    {RULE(FRESH), "(e)",
     "synced 01; publish 0, consume 0; cancel 0, requeue 0; deafen 0, hold-answers 0 1, block 1 0; "
     "wait 3000; consume 1; commit 1; consume 0"},
    /* It gets one within a second. */
    {RULE(WAITOLD), "(e)",
     "synced 01; publish 0, consume 0; cancel 0, requeue 0; deafen 0, hold-answers 0 1, block 1 0; "
     "consume 1; commit 1; consume 0"},
    /* The same, and the policy does not want the old leader as a member. */
    {RULE(JOINOLD), "(e)",
     "synced 01; publish 0, consume 0; cancel 0, requeue 0; remove 1 0, deafen 0, hold-answers 0 "
     "1, block 1 0; consume 1; commit 1; consume 0"},
    /* The new leader gets a consumer before its first commit, and dies. The wait for claims would hide that. */
    {RULE(WHOLE), "a second delivery",
     "older, synced 012; publish 0; stall 1, kill 0; hold 1 2, consume 1; kill 1; consume 2"},
    /* A consumer acknowledges when the copy was thrown away, filled again and leads again. */
    {RULE(NAMED), "(e)",
     "synced 01; publish 0, consume 0; hand-over 0 1; wait 1000; remove 1 0; add 1 0; hand-over 1 "
     "0; wait 1000; commit 0; consume 0"},
    /* A mirror lacks a message because it came later. */
    {RULE(HOLES), "(a)",
     "synced 0 manual; publish 0; add 0 1; publish 0; kill 0, heal 0; wait 3000"},
    /* The leader loses both followers, and then dies. */
    {RULE(QMAJ), "(d)", "quorum 012; block 0 12; publish 0; kill 0"},
    /* A leader is cut off from everybody, and its mirror claims the queue. */
    {RULE(TOUCH), "(a)", "always 01; block 0 1; deafen 0, block 1 0; wait 7000; publish 0"},
    /* The same with two copies in sync. */
    {RULE(TOUCHALL), "(a)", "always 012; block 01 2; deafen 01, block 2 01; wait 7000; publish 0"},
    /* The same, and a proof overtakes the groups that were agreed before it. */
    {RULE(REGTOO), "(a)", "always 01; block 0 1; deafen 0, block 1 0; wait 7000; publish 0"},
    /* The leader sees the claim, and cannot take it away. */
    {RULE(KEYTOO), "(a)",
     "always 01; block 0 1; ignore 0, block 1 0; wait 4000; publish 0; deafen 0; wait 1200; "
     "publish 0"},
    /* A copy in sync runs, but is slow to ask for the lead. */
    {RULE(UNCLALL), "(a)", "always 012; block 01 2; publish 0; mute 1, kill 0; wait 7000"},
    /* The leader has a young proof when the claim is made. */
    {RULE(UNCLWAIT), "(a)",
     "always 01; block 0 1; publish 0; deafen 0, block 1 0; wait 600; publish 0"},
    /* The leader takes the claim away, and the mirror does not learn of it. */
    {RULE(GEN), "(a)",
     "always 01; block 0 1; deafen 0, block 1 0; deafen 1, heal 0; publish 0; wait 6000"},
    /* A follower is asked to add a member, which then claims the queue. */
    {RULE(GROWOWN), "(a)",
     "always 012; deafen 1, remove 0 1; block 023 1; deafen 0, add 2 1; deafen 2, block 1 02, heal "
     "1; wait 7000; publish 0"},
    /* The leader adds it, and never hears the outcome. */
    {RULE(GROWSENT), "(a)",
     "always 01; deafen 1, remove 0 1; deafen 0, add 0 1; block 0 1, block 1 0, heal 1; wait 7000; "
     "publish 0"},
    /* A confirm is lost, all nodes restart, and the publish goes to the next leader. */
    {RULE(RECEIPT), "(f) a publish is taken twice",
     "quorum 012; send 0; kill 012, heal 12; wait 4000; resend 12"},
    /* The next leader was away while the message came and went. */
    {RULE(PASSED), "(f) a publish is taken twice",
     "synced 01; block 0 1; send 0; consume 0; commit 0; free 0 1; wait 1000; kill 0; resend 1"},
    /* The publish comes again while the follower still lacks it. */
    {RULE(DUPWAIT), "(a)", "synced 01; hold 0 1, send 0, resend 0"},
    /* A link was down for one publish, and is up for the next. */
    {RULE(NOGAP), "(f) a publish is refused", "synced 01; lose 0, send 0; resend 0"},
    /* All nodes crash, and the one that wins the election comes from a snapshot. */
    {RULE(YIELD), "(a)",
     "quorum 012; publish 0; snapshot 0; publish 0, publish 0; kill 012, restore 0; heal 01, mute "
     "1; "
     "wait 3000; heal 1; serves; intact"},
    /* Two copies come from snapshots, and the third returns later. */
    {RULE(KEEPCOMMIT), "(g)",
     "quorum 012; publish 0; snapshot 01; publish 0; kill 012, restore 01; heal 01; serves; heal "
     "2; wait 3000; blamed"},
    /* The only copy in sync that runs comes from a snapshot. The other one returns later. */
    {RULE(RESCUE), "(g)",
     "quorum 012; publish 0; kill 2; snapshot 0; flood 0; wait 1000; kill 01, restore 0; heal 02; "
     "serves"},
    /* One copy comes from a snapshot, and the other has crashed before it heard of the commit. */
    {RULE(UNWITNESSED), "(g)",
     "synced 01; publish 0; snapshot 0; publish 0, confirmed, kill 01, restore 0; heal 0; serves; "
     "heal 1"},
    /* Two disks have lost the same last write, and the third copy has not heard of its commit. */
    {RULE(WITNESS), "(g)",
     "quorum 012; publish 0; snapshot 01; publish 0, confirmed, kill 012, restore 01; heal 01; "
     "serves; heal 2"},
    /* The policy no longer wants the only mirror that has the lost messages, while its node is down. */
    {RULE(UNCHECKED), "(g)",
     "synced 01; publish 0; snapshot 0; publish 0; kill 01, restore 0; heal 0; serves; move 0 1; "
     "wait 3000; heal 1"},
    /* A follower comes from a snapshot, and the leader dies before it has filled that copy again. */
    {RULE(WENTBACK), "(a)",
     "quorum 012; kill 2; snapshot 1; publish 0; restore 1, stall 1; wait 1000; kill 01; heal 12; "
     "wait 8000; heal 0; serves; intact"},
    /* A member is away while a message comes and goes, and leads when its publisher repeats it. */
    {RULE(PASSID), "(i) an id is taken twice",
     "quorum 012 once; kill 1; publish 0; consume 0; wait 500; commit 0; heal 1; wait 3000; "
     "hand-over 0 1; wait 5000; publish 1"},
    /* A mirror that has got only the id of a message is promoted. */
    {RULE(LOSTID), "(i) a lost message",
     "always 0 once; manual; publish 0; move 0 1; wait 2000; kill 0; wait 9000; publish 1"},
    /* The same, but the winner loses power before it has stored anything. */
    {"crashed-winner", .script = "always 0 once; manual; publish 0; move 0 1; wait 2000; stall 1, "
                                 "kill 0, leads 1, unplug 1, heal 1; wait 9000; publish 1"},
    /* The old leader is down while that mirror wins, and leads again later. Message 14 repeats message 12. */
    {RULE(STALEID), "(i) a lost message",
     "always 0 once; manual; publish 000000000000; move 0 1; publish 0; wait 2000; kill 0; wait "
     "9000; heal 0; wait 3000; sync 1; wait 1000; hand-over 1 0; wait 3000; publish 0"},
    /* The leader loses transient messages in a restart, while a mirror that has their ids is not in sync. */
    {RULE(STALEID), "(i)",
     "synced 01 once; transient 000000000000; publish 0; mute 1, block 0 1; wait 2000; kill 0, "
     "heal 0; wait 5000; free 0 1, heal 1; wait 3000; purge 0; hand-over 0 1; wait 3000; transient "
     "1; has-ready 1"},
    /* A removal comes before the consumer of that value has made its claim. */
    {"claimed-removal", .script = "quorum 012 last; subscribe 3; publish 0; wait 500; mute 2, kill "
                                  "0, leads 1, removal 1; wait 5000; keeps 3"},
    /* The same, but the consumer has gone with the leader. */
    {"unclaimed-removal", .script = "quorum 012 last; consume 0; publish 0; wait 500; mute 2, kill "
                                    "0, leads 1, removal 1; wait 5000; has-none 1"},
    /* All copies restart after a transient value has replaced a persistent one. */
    {"transient-value", .script = "synced 01 last; publish 0; transient 0; wait 2000; kill 01, "
                                  "heal 01; wait 5000; has-ready 0"},
    /* A follower gets messages of new priorities before it learns of the alteration. */
    {RULE(ADDLANES), "(a)",
     "synced 01; deafen 1, priorities 2; publish 0, publish 0, publish 0, publish 0, publish 0; "
     "wait 2000"},
    /* The queue loses its priorities between two tries of a sender. */
    {RULE(ANYLANE), "(f)",
     "synced 01; priorities 2; send 0, send 0, send 0, send 0; priorities 0; resend 0"},
    /* All copies lose power right after a conversion. */
    {RULE(STOREFIRST), "(a)", "synced 01; transient 0; convert, unplug 01"},
    /* A mirror in sync has restarted, and its leader cannot take it out of the set yet. */
    {RULE(WHOLEFIRST), "(a)",
     "synced 01; transient 0; publish 0; mute 01, kill 1, heal 1, mute 1; convert; wait 2000"},
    /* A mirror misses the conversion, returns with a transient message, and loses power when it is in sync. */
    {RULE(UNSTORED), "(a)",
     "synced 012; transient 0; deafen 2, mute 2, block 0 2; wait 5000; convert; free 0 2; wait "
     "3000; unplug 2, heal 2"},
    /* The id of a transient message outlives the conversion and all copies' restarts. */
    {"converted-id",
     .script =
         "synced 01 once; transient 0; convert; unplug 01, heal 01, mute 1; wait 5000; publish 0"},
    /* The new value reaches no other node. */
    {RULE(REPLACEWAIT), "(a)", "quorum 012 last; publish 0; hold 0 12, publish 0; kill 0"},
    /* The leader dies between the commit of the new value and its next note. */
    {RULE(REPLACEOLD), "(i) a replaced message stays",
     "quorum 012 last; publish 0; hold-answers 0 12, publish 0; kill 0; wait 8000"},
    /* The next leader has a sender's ready message, and lacks the delayed one that it has replaced. */
    {RULE(OVERTAKEN), "(i) no message is ready",
     "quorum 012 last; hold 0 12, delay 0, send 0, send 0; cut-short 0 12, free 0 12; mute 2, kill "
     "0; wait 8000; resend 1; has-ready 1"},
    /* The leader's disk hangs, and so does its member of etcd. */
    {RULE(RESIGN), "(d)", "quorum 012; stall 0, mute 0, deafen 0; serves"},
    /* A consumer's node learns late of the new leader, which has another consumer by then. */
    {RULE(CLAIMWAIT), "(h) a leader delivers before",
     "quorum 012; publish 0; subscribe 3; deafen 3, kill 0; wait 500; consume 12; heal 3; keeps 3"},
    /* That node stays linked, and never learns. */
    {RULE(CLAIMEND), "(d)",
     "quorum 012; publish 0; subscribe 3; deafen 3, kill 0; wait 9000; delivers"},
    /* A mirror that never had the consumer's message wins, and gives its sequence to another one. */
    {RULE(CLAIMNAME), "(h) a claim gets another message",
     "always 01; block 0 1; wait 1000; publish 0; subscribe 3; wait 500; deafen 3, kill 0; wait "
     "7000; "
     "publish 1; heal 3; ack 3"},
    /* The claim comes when another consumer has had the message and given it back. */
    {RULE(CLAIMLATE), "(h) a claim gets a message that a later",
     "quorum 012; publish 0; subscribe 3; deafen 3, hand-over 0 1; wait 13000; consume 1; cancel "
     "1, "
     "requeue 1; heal 3"},
    /* The same, and it comes while a third leader takes claims. */
    {RULE(PURGEWAIT), "(f) a restore would skip",
     "quorum 012; backup 0, send 0; hold 0 1, purge 0; mute 2, block 0 1, kill 0; wait 8000; "
     "resumes 1"},
    {RULE(CLAIMSTALE), "(h) a claim gets a message that a later",
     "quorum 012; publish 0; subscribe 3; deafen 3, hand-over 0 1; wait 13000; consume 1; cancel "
     "1, "
     "requeue 1; hand-over 1 2; wait 4000; heal 3"},

    /* The active consumer claims last, and the waiting ones claim in the opposite order of their coming. */
    {"places",
     .script = "quorum 012 single; publish 0; subscribe 3; subscribe 2; subscribe 1; deafen 23, "
               "kill 0; wait 500; heal 2; wait 500; heal 3; wait 500; keeps 123, active 3; "
               "unsubscribe 3; active 2"},
    /* An ack reaches only the leader that dies. */
    {"lost-ack", .script =
                     "quorum 012; publish 0; subscribe 3; hold 0 12, ack 3; kill 0; wait 6000; "
                     "delivers; keeps 3"},
    /* The second leader dies while it waits for claims, so the third takes those that were meant for it. */
    {"two-failovers",
     .script = "synced 012; publish 0; subscribe 3; deafen 3, mute 2, kill 0; wait 1000; "
               "heal 2, kill 1; wait 1000; heal 3; wait 500; keeps 3"},
    /* A copy of a stream comes from a snapshot. */
    {"old-stream", .script = "quorum 012 stream; publish 0; snapshot 0; publish 0; kill 012, "
                             "restore 0; heal 01, mute 1; wait 3000; heal 1; serves; intact"},
    {"rescued-stream", .script = "quorum 012 stream; publish 0; kill 2; snapshot 0; flood 0; wait "
                                 "3000; kill 01, restore 0; heal 02; serves"},
    /* A copy that has kept running shows that what only the late one has was never confirmed. */
    {"late-tail", .script = "quorum 012; publish 0; hold 0 12, publish 0; mute 2, kill 01, free 0 "
                            "12; heal 1; wait 3000; heal 2; serves; heal 0; wait 3000; unrescued"},
    /* The snapshot is from a version that kept no history, and the mirror has not heard of the last commit. */
    {"no-history", .script = "older, synced 01; publish 0; snapshot 0; upgraded; publish 0, "
                             "confirmed, kill 01, restore 0; heal 0; serves; heal 1"},
    /* Two disks have lost different amounts. The one that has won first and yielded is still no witness. */
    {"yielded-witness",
     .script =
         "quorum 012; publish 0; snapshot 0; publish 0, confirmed, snapshot 1; publish 0, "
         "confirmed, kill 012, restore 01; heal 01, mute 1; wait 3000; heal 1; serves; heal 2"},
    /* Neither the old leader nor the mirror has a history, and both are as the upgrade has left them. */
    {"upgrade", .script = "older, synced 01; publish 0; hold 0 1, consume 0; commit 0; kill 01, "
                          "free 0 1; upgraded, heal 0; serves; heal 1; wait 3000; unrescued"},
    /* The same, but the leader's disk is older than the mirror's. */
    {"old-upgrade", .script = "older, synced 01; publish 0; snapshot 0; publish 0; kill 01, "
                              "restore 0; upgraded, heal 0; serves; heal 1"},
    /* The snapshot is from before the mirror was synchronised, so it has a newer message and lacks an older one. */
    {"unsynced-snapshot",
     .script = "synced 0 manual; publish 0; add 0 1; publish 0; snapshot 1; sync 0; wait 1000; "
               "kill 01, restore 1; heal 1; serves; heal 0"},
    /* The same, but the mirror was away for one message, and has those before and behind it. */
    {"snapshot-with-hole",
     .script = "synced 01 manual; publish 0; kill 1; publish 0; heal 1; wait 1000; publish 0; "
               "snapshot 1; sync 0; wait 1000; kill 01, restore 1; heal 1; serves; heal 0"},
    /* The same, but the mirror had stored its first round when its synchronisation was cancelled. */
    {"cancelled-snapshot",
     .script = "synced 0 manual; flood 0; wait 1000; add 0 1; stall 1, sync 0; flood 0; wait 1000; "
               "heal 1, recorded 1, cancel-sync 0; publish 0; wait 1000; snapshot 1; sync 0; "
               "wait 3000; kill 01, restore 1; heal 1; serves; heal 0"},
    /* The same, but after that round the leader could not read some messages, and skipped them. */
    {"skipped-snapshot",
     .script = "synced 0 manual; flood 0; wait 1000; add 0 1; stall 1, sync 0; flood 0; wait 1000; "
               "heal 1, recorded 1, unreadable 0; wait 3000; readable 0; wait 3000; snapshot 1; "
               "sync 0; wait 3000; kill 01, restore 1; heal 1; serves; heal 0"},
    /* The snapshot lacks an older message. The first mirror that returns with it was not in sync, so it has no history. */
    {"no-histories",
     .script = "synced 02 manual; publish 0; add 0 1; publish 0; snapshot 1; kill 2; publish 0; "
               "heal 2; wait 1000; kill 2; sync 0; wait 1000; kill 01, restore 1; heal 1; serves; "
               "heal 2; wait 3000; heal 0"},
    /* The same, but that mirror has never been in sync. */
    {"never-in-sync",
     .script = "synced 0 manual; publish 0; add 0 2; publish 0; add 0 1; publish 0; snapshot 1; "
               "kill 2; sync 0; wait 1000; kill 01, restore 1; heal 1; serves; heal 2; wait 3000; "
               "heal 0"},
    /* The same, but the queue has been emptied since, so the two copies have no term in common. */
    {"no-common-term",
     .script = "synced 0 manual; publish 0; add 0 2; publish 0; add 0 1; publish 0; snapshot 1; "
               "kill 2; sync 0; wait 1000; kill 01, restore 1; heal 1; serves; purge 1; wait 1000; "
               "kill 1, heal 1; serves; heal 2; wait 3000; heal 0"},
    /* A mirror that was catching up has messages behind the round that it has reached, which is that of the snapshot. */
    {"behind-its-round",
     .script = "synced 02 manual; flood 0; wait 1000; add 0 1; stall 1, sync 0; wait 500; "
               "snapshot 0; flood 0; wait 1000; heal 1, recorded 1, hold 0 1; kill 012, restore 0, "
               "free 0 1; heal 0; serves; heal 1; wait 3000; heal 2"},
    /* The mark of an unchecked mirror outlives the leader that has made it. */
    {"unchecked-twice",
     .script = "synced 01; publish 0; snapshot 0; publish 0; kill 01, restore 0; heal 0; serves; "
               "move 0 2; wait 3000; hand-over 0 2; wait 3000; move 2 1; wait 3000; heal 1"},
    /* A mirror that returns after its leader has started alone still has messages that were consumed meanwhile. */
    {"consumed", .script = "synced 01; publish 0; hold 0 1, consume 0; commit 0; kill 01, free 0 "
                           "1; heal 0; serves; heal 1; wait 3000; unrescued"},
    /* The whole copy returns while the old one leads and has committed nothing. */
    {"late-yield", .script = "quorum 012; kill 2; snapshot 0; publish 0; kill 01, restore 0; heal "
                             "02, stall 2; wait 3000; heal 1; serves; intact"},
    /* The mirror that has made a claim restarts, and another one must replace the claim. */
    {"left-claim",
     .script = "always 012; block 0 12; mute 2, kill 0; kill 1, heal 1; wait 1000; heal 2"},
    /* The leader is back before the agreement has heard that a claim is to win. */
    {"late-claim", .script = "always 01; block 0 1; publish 0; deafen 0, block 1 0; ignore 1; wait "
                             "6000; free 1 0, heal 1; wait 6000"},
    /* A mirror that was sent only the receipt of a restored message leads. */
    {"unsynced-restore",
     .script =
         "always 0 manual; backup 0, send 0; add 0 1; wait 1000; kill 0; wait 12000; resumes 1"},
    /* A mirror that has just rescued an unconfirmed message leads, and must not take its own disk for an old one. */
    {"rescuer-leads",
     .script = "synced 01; publish 0; hold 0 1, publish 0; kill 01, free 0 1; heal 1, leads 1, "
               "mute 1, publish 1; heal 0, rescued, kill 1; serves; heal 1; wait 6000"},
    /* A node that has lost its transient copy has not learned that a mirror leads now. */
    {"stale-end",
     .script =
         "always 01 transient; mute 1, block 0 1; publish 0; wait 5000; kill 0, pause 0, start 0, "
         "block 1 0, heal 1; wait 12000; leads 1, publish 1; heal 0, deafen 0; wait 3000"},
    /* A first delivery outlives two leaders and a conversion, and still has its one retry. */
    {"claimed-count",
     .script = "synced 012 limit; subscribe 2; publish 0; hand-over 0 1; wait 2000; convert; wait "
               "1000; hand-over 1 0; wait 2000; keeps 2, nack 2; wait 1000"},
    /* A second delivery that nobody claims is still out when its leader leads again, and has one retry left. */
    {"unclaimed-count",
     .script = "quorum 012 retries; consume 0; publish 0; requeue 0; hand-over 0 1; wait 2000; "
               "hand-over 1 0; wait 2000; requeue 0; has-ready 0"},
    /* The leader restarts until its oldest gaps are joined over the commit point of an absent mirror. */
    {"joined-gaps",
     .script = "synced 01; publish 0; kill 01, heal 0; serves; heal 1; wait 3000; publish 0; stall "
               "0, publish 0; unplug 01, heal 0; serves; " RESTART_0 RESTART_0 RESTART_0 RESTART_0
                   RESTART_0 RESTART_0 RESTART_0 RESTART_0 "heal 1, rescued"},
    /* A mirror has caught up, but stands still before the conversion, and so never stores its transient message. */
    {"stale-join",
     .script =
         "synced 012; mute 12, block 0 12; transient 0; wait 5000; mute 0, free 0 2; wait 500; "
         "free 0 1; wait 500; pause 1, convert, heal 0; wait 300; unplug 1, heal 12; wait 1000"},
    /* The founder dies before another member is in sync, and after a publish that it could not confirm. */
    {"lost-founder",
     .script = "stall 12, quorum 012; publish 0; kill 0, heal 12; serves; heal 0; serves"},
    /* The founder dies before it has proposed a group, or is only cut off and proposes one late. */
    {"lost-before-a-group",
     .script = "ignore 0, quorum 012; publish 0; kill 0; leads 1; serves; heal 0; serves"},
    {"late-first-group", .script =
                             "mute 0, quorum 012 stream; publish 0; block 0 12, block 1 0, "
                             "block 2 0; serves; heal 0, free 0 12, free 1 0, free 2 0; serves"},
    /* The member that has replaced the founder dies too, and the founder returns. */
    {"lost-successor", .script =
                           "stall 12, quorum 012; mute 2, kill 0; leads 1; publish 1; kill 1, "
                           "heal 02; serves; heal 1; serves"},
    {"lost-stream-founder",
     .script = "stall 12, quorum 012 stream; publish 0; kill 0, heal 12; serves; heal 0; serves"},
    /* The only copy in sync is wiped while the mirror is down. */
    {RULE(BESTCOPY), "(i)",
     "always 01; publish 0; kill 1; wait 5000; wipe 0, heal 0; wait 8000; heal 1; wait 8000; "
     "has-ready 1"},
    /* The leader is forgotten. The unsynchronised mirror has as late an end as the whole one, and fewer messages. */
    {"partial-mirror",
     .script = "synced 02 manual; publish 0; add 0 1; publish 0; wait 500; kill 2; wait 5000; "
               "forget 0; wait 1000; heal 2, mute 2; wait 2000; heal 2; leads 2"},
    /* Members that have lost their disks must not take the queue for a new one. */
    {"lost-members", .script = "quorum 012; publish 0; wipe 12, heal 12, mute 0; wait 500; kill 0; "
                               "wait 8000; heal 0; serves"},
    /* A quorum queue does without a silent member after a second. */
    {"silent-member", .script = "quorum 012; publish 0; pause 2, publish 0; wait 1400; delivers"},
    {"silent-members",
     .script =
         "quorum 0123; publish 0; hold-answers 0 3, consume 0, publish 0; wait 1400; delivers"},
    /* A damaged copy starts before the whole one. */
    {"damage", .script = "synced 01; publish 0; damage 1; kill 01, heal 1; wait 3000"},
    /* More than a window waits for a slow member and for one that catches up from the disk. */
    {"window",
     .script = "quorum 012; kill 2, stall 1, flood 0; heal 1; wait 500; kill 01, heal 012"},
};

static void run(const struct scenario *scenario, bool breaks_rule, bool is_verbose)
{
    struct sim *sim = sim_new(1, is_verbose);

    sim->scenario = scenario->name;
    if (breaks_rule) {
        sim->broken_rule = scenario->rule;
        sim->expected_failure = scenario->breaks;
    }
    script_run(sim, scenario->script);
    ending_run(sim);
    CHECK(sim, !breaks_rule, "NOTHING BREAKS");
    sim_free(sim);
}

/* A failure ends the process, so it gets one of its own. */
static bool goes_red(const struct scenario *scenario, bool is_verbose)
{
    int status = 0;
    pid_t child;

    fflush(stdout);
    if ((child = fork()) == 0)
        run(scenario, true, is_verbose);
    return child > 0 && waitpid(child, &status, 0) == child && status == 0;
}

static bool has_scenario(int rule)
{
    for (size_t i = 0; i < ARRAY_LEN(scenarios); i++)
        if (scenarios[i].rule == rule)
            return true;
    return false;
}

int scenarios_run(const char *name)
{
    unsigned passed = 0;
    unsigned failed = 0;
    unsigned skipped = 0;

    log_set_level((enum log_level)(LOG_ERROR + 1));
    for (int rule = RULE_NONE + 1; rule < ALL_RULES; rule++)
        BUG_ON(!has_scenario(rule), "rule %d has no scenario", rule);
    for (const struct scenario *at = scenarios; at < scenarios + ARRAY_LEN(scenarios); at++) {
        if (name && strcmp(name, at->name) != 0)
            continue;
        run(at, false, name != NULL);
        if (at->rule != RULE_NONE && !CAN_BREAK_RULES)
            skipped++;
        else if (at->rule == RULE_NONE || goes_red(at, name != NULL))
            passed++;
        else
            failed++;
    }
    printf("%u passed, %u failed, %u skipped\n", passed, failed, skipped);
    return failed > 0 || passed + skipped == 0;
}
