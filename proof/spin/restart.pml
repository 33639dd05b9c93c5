/* The restart of the only voter, for Spin: docs/design/protocol.md, section 13. It shares no code with the product.
 *
 * One name, two candidates. A step is one script, one decision of a candidate, or one tick of time. Only an adopt may be late;
 * lease.pml has the other late requests. A new memory knows no TTL, and no candidate knows the other's.
 *
 * The search also goes beyond the protocol's limits, where two may lead with or without section 13. There it checks that nobody
 * is worse off: a leader that has adopted the voter never renews once another has been elected (`stale_term`).
 */

/* ---- Settings: -DNAME=VALUE ---- */

#define TTL 4 /* of candidate 0, in ticks. D and O are both the TTL */
#ifndef RIVAL_TTL
#define RIVAL_TTL TTL
#endif
#ifndef LOSSES
#define LOSSES 3
#endif
#ifndef PAUSES
#define PAUSES 0 /* 1: the clocks of candidate 0 may stop. 2: the voter's clock stops with them */
#endif
#ifndef SERVERS
#define SERVERS 1 /* 2: at any time, the address may lead a candidate to either of two running servers */
#endif
#ifndef WITNESS
#define WITNESS 0 /* 1: stop when a leader renews after it has adopted the voter */
#endif
#define WITHIN_LIMITS (RIVAL_TTL == TTL && !PAUSES && SERVERS == 1)

/* WITHOUT: the rule that is left out. */
#define SAME_SERVER 1
#define CLOCK_CHECK 2
#define BRIEF_OUTAGE 3
#define NOT_GRANTED 4
#define COMPARED_VERSION 5
#ifndef WITHOUT
#define WITHOUT 0
#endif
#define RULE(name) (WITHOUT != name)

/* ---- State ---- */

typedef Server {
  byte holder; /* 1 + the candidate, DEAD for a ballot that has ended, or 0 */
  byte wait;   /* ticks until the held record has stayed unchanged for O */
  byte age;
  bit has_granted;
}
Server server[SERVERS];
#define DEAD 3

typedef Candidate {
  byte left;        /* ticks to `until`; 0 for a standby */
  byte unseen;      /* ticks since it last saw the memory that has its lease */
  bit reaches;      /* the server behind its address */
  bit home;         /* the server that has its lease */
  bit is_lost;      /* that server has lost its data since */
  bit clock_stood;  /* the voter's clock has run ahead since its last renewal */
  bit is_superseded, has_adopted;
  bit is_adopting;  /* it waits for the response */
  bit is_under_way, is_as_seen, target; /* of its adopt, which may outlive the leadership */
}
Candidate candidate[2];

byte losses;
bit two_lead, stale_term, witness;
byte i;

#define C candidate[c]
#define RIVAL candidate[1 - c]
#define S server[C.reaches]
#define OWN_TTL (c -> RIVAL_TTL : TTL)
#define SEES_LEASE (C.reaches == C.home && !C.is_lost && S.holder == 1 + c)
#define STEP(condition) :: d_step { (condition) ->
#define END ; i = 0 }

inline new_version(at) {
  for (i : 0 .. 1) { candidate[i].is_as_seen = candidate[i].is_as_seen && candidate[i].target != at }
}

inline store(at, ballot) {
  new_version(at); server[at].holder = ballot; server[at].wait = OWN_TTL; server[at].has_granted = 1
}

/* The promises are checked here. */
inline renew() {
  store(C.reaches, 1 + c);
  C.left = OWN_TTL; C.unseen = 0; C.clock_stood = 0;
  two_lead = WITHIN_LIMITS && RIVAL.left;
  stale_term = C.has_adopted && C.is_superseded;
  witness = WITNESS && C.has_adopted;
  assert(!two_lead); assert(!stale_term); assert(!witness)
}

inline step_down() {
  C.left = 0; C.unseen = 0; C.is_lost = 0; C.clock_stood = 0; C.is_superseded = 0; C.has_adopted = 0; C.is_adopting = 0;
  for (i : 0 .. SERVERS - 1) { server[i].holder = (server[i].holder == 1 + c -> DEAD : server[i].holder) }
}

proctype Campaign(byte c) {
  do
  STEP(!C.left && (S.has_granted -> !S.wait : S.age >= OWN_TTL))
    printf("%d LEADS at server %d\n", c, C.reaches);
    RIVAL.is_superseded = RIVAL.left > 0; C.home = C.reaches; renew() END
  STEP(C.left && SEES_LEASE && !C.is_adopting)
    printf("%d renews\n", c); renew() END
  /* The poll of another election shows the memory, but not this name. */
  STEP(C.left && C.reaches == C.home && !C.is_lost)
    C.unseen = 0 END
  /* Rules R1 to R4. */
  STEP(C.left && !C.is_under_way && (C.reaches == C.home -> C.is_lost : !RULE(SAME_SERVER)) &&
       (!C.clock_stood || !RULE(CLOCK_CHECK)) && (2 * C.unseen < OWN_TTL || !RULE(BRIEF_OUTAGE)) &&
       (!S.has_granted || !RULE(NOT_GRANTED) && !S.holder))
    printf("%d sees a new memory at server %d, and sends an adopt\n", c, C.reaches);
    C.is_adopting = 1; C.is_under_way = 1; C.is_as_seen = 1; C.target = C.reaches END
  STEP(C.is_under_way && (C.is_as_seen || !RULE(COMPARED_VERSION)))
    printf("the adopt of %d is granted\n", c);
    store(C.target, (C.is_adopting -> 1 + c : DEAD)); C.is_under_way = 0;
    if
    :: C.is_adopting -> C.is_adopting = 0; C.has_adopted = 1; C.is_lost = 0; C.home = C.target
    :: else
    fi END
  STEP(C.is_under_way && !C.is_adopting)
    C.is_under_way = 0; C.is_as_seen = 0 END
  STEP(C.left)
    printf("%d steps down, resigns or dies\n", c); step_down() END
  STEP(S.holder == DEAD)
    printf("the ballot is released\n"); new_version(C.reaches); S.holder = 0; S.wait = 0 END
  STEP(SERVERS == 2)
    C.reaches = !C.reaches; printf("the address leads %d to server %d\n", c, C.reaches) END
  od
}

inline tick(first) {
  for (i : 0 .. SERVERS - 1) {
    server[i].wait = server[i].wait - (server[i].wait > 0);
    server[i].age = server[i].age + (server[i].age < TTL)
  };
  for (c : first .. 1) {
    if
    :: C.left == 1 -> step_down()
    :: C.left > 1 -> C.left--; C.unseen++
    :: else
    fi
  };
  c = 0
}

proctype World() {
  byte c;
  do
  STEP(true)
    printf("-- a tick --\n"); tick(0) END
  STEP(PAUSES && candidate[0].left)
    printf("-- a tick, while the machine of 0 is paused --\n"); candidate[0].clock_stood = PAUSES == 1; tick(1) END
  STEP(losses < LOSSES)
    printf("server 0 LOSES ITS DATA\n"); losses++;
    new_version(0); server[0].holder = 0; server[0].wait = 0; server[0].age = 0; server[0].has_granted = 0;
    for (c : 0 .. 1) { C.is_lost = C.left && !C.home }; c = 0 END
  od
}

init { atomic { run World(); run Campaign(0); run Campaign(1) } }
