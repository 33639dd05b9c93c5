/* A change of voters for Spin: protocol.md section 11, over the rules of sections 3 and 4 that it depends on.
 * One name, two attempts or leaderships at a time, up to six voters, up to two changes.
 *
 * A step is one script on one voter, or one decision of a candidate or a command. Steps interleave freely, so any
 * process may stall, die or be cut off from any voter at any point.
 *
 * ONE_LEADS: there are no clocks, only what O > D gives: a wait of O outlasts every round of confirms that was sent
 * before it began. Waits end as early as that allows, and a lease may lapse at any moment.
 *
 * TERMS_GROW: one attempt, at any time, is picked, with term M. A stored number is one bit: it comes from M and is at
 * least M ("high"), or it may be smaller. An attempt that begins after the picked one was elected must get a grant
 * from a voter with a high number. No wait is assumed, and no clock but that of the outside floor.
 *
 * The model allows more than the program does. An odd voter makes nobody inert and forbids no reset, anybody may use
 * any list that was ever written, a voter may be moved at any later time, and a reset needs no proof but that of rule C4.
 */

#include "change-lists.pml"

/* ---- State ---- */
byte list[V];                    /* :voters */
byte written = BIT(L_OLD);       /* the lists that somebody may use */
byte losses;

#define SETS 20
byte sets[SETS];
#define floored sets[0]          /* has a floor */
#define adopted sets[1]          /* its age does not matter: it got a record from a leader, or an age by rule C4 */
#define high sets[2]             /* its floor or record is at least M */
#define hidden_floor sets[3]     /* TERMS_GROW only: it has a record that is not high, and a poll shows only that */
#define too_late sets[3]         /* LEDGER only: it lost its data after the leader's round was sent */
#define target sets[4]           /* rule 11: the voter that is to get a floor, in the instance seen */
#define polled sets[5]           /* rule 11: those that have shown a floor since */
#define held(c) sets[6 + c]      /* its record names the ballot */
#define acks(c) sets[8 + c]      /* acknowledged the round of confirms that is under way */
#define basis(c) sets[10 + c]    /* acknowledged the round that `until` comes from */
#define aim(c) sets[12 + c]      /* rule 7: seen to be lacking, and unchanged since */
#define moved(k) sets[14 + k]    /* the command's first round, still in that instance */
#define raised(k) sets[16 + k]   /* its second round */
#define heard sets[18]           /* rule C4: present voters that have answered since `target` was seen */
#define unmarked sets[19]        /* scratch */

mtype = { standby, granting, verifying, leading, idle, first_round, second_round, waiting, done, reseed, reset };
mtype role[2] = standby;
byte view[2];                    /* the list that the candidate sends and counts by */
bit proved[2];                   /* rule 7: a quorum has confirmed since `aim` was seen */
bit is_later[2];                 /* the attempt began after the picked one was elected */
byte picked;                     /* 0: none yet; 1 + c: that attempt; ELECTED */
#define ELECTED 3
#define IS_PICKED(c) (picked == 1 + c)
bit led_from_old[2];             /* LEADER_STAYS only */
bit two_lead, term_falls, witness; /* what Spin looks for */

mtype rejoin = idle;
byte rejoin_view;
bit rejoin_high;

mtype step[2] = idle;            /* of the commands */
bit read_high[2];
byte outlasts[2];                /* rounds sent before the wait began: bit c for basis(c), bit 2 + c for acks(c) */
bit is_marked[2];                /* the second round has begun, so the limit OLD_LIST_FORGETS applies */

byte i, j, s, x;                 /* scratch, 0 between steps */

#define DEPLOYED(k) (k < CHANGES && IN(written, FROM(k)))
/* C2, C3: with both lists of change k in its configuration, a candidate goes from a to b, or moves a voter so. */
#if WITHOUT == NUMBERS
#define IS_BEFORE(k, a, b) (STAGE(k, a) < STAGE(k, b) && (STAGE(k, b) < 3 || step[k] == done))
#else
#define IS_BEFORE(k, a, b) (NUMBER(a) < NUMBER(b))
#endif
#define IS_LATER(k, a, b) (DEPLOYED(k) && STAGE(k, a) && STAGE(k, b) && IS_BEFORE(k, a, b))
#define GOES_BACK(k, a, b) (STAGE(k, b) == 1 && STAGE(k, a) > 1 && NUMBER(a) > 1)
#define MOVES_ON(k, a, b) (IS_LATER(k, a, b) && (!GOES_BACK(k, a, b) || WITHOUT == VOTER_NEVER_BACK))
#define LEADS_ON(k, a, b) (IS_LATER(k, a, b) && (!GOES_BACK(k, a, b) || WITHOUT == LEADER_NEVER_BACK))
#define FOLLOWS(a, b) (IN(written, b) && (LEADS_ON(0, a, b) || CHANGES == 2 && LEADS_ON(1, a, b)))
#define IS_EARLIER(a, b) (MOVES_ON(0, a, b) || CHANGES == 2 && MOVES_ON(1, a, b))
/* New voters are asked before they count. */
#define ASKS(l, v) (IN(FIRST(l) | SECOND(l), v) || STAGE(0, l) == 1 && IN(NEW, v) || \
                    DEPLOYED(1) && STAGE(1, l) == 1 && IN(NEW2, v))

/* Rules 2 and 11: nobody gets a voter by watching its record, or by its age, while a round that it answered counts. */
#if PROMISE == ONE_LEADS
#define RELIED_ON(c) (acks(c) | basis(c))
#else
#define RELIED_ON(c) 0
#endif
#define ELIGIBLE(c, v) (IN(adopted, v) -> !IN(RELIED_ON(1 - c) & held(1 - c), v) : IN(floored & ~RELIED_ON(1 - c), v))

/* C4. Only one change's candidates obey it: to a second change, the others are candidates with the old list. */
#define MAY_RESET_ALONE(l) (STAGE(0, l) != 1 || STALE || CHANGES == 2 || WITHOUT == ASKING_BEFORE_RESET)
#define MAY_RESEED_ALONE(l) (STAGE(0, l) != 1 || STALE || CHANGES == 2 || RELEASED || WITHOUT == ASKING_BEFORE_RESEED)
#define HAS_ASKED MAJORITY(heard | target, NEW)
#define MAY_RESET(l, v) (MAY_RESET_ALONE(l) || rejoin == reset && rejoin_view == l && IN(target, v) && HAS_ASKED)
/* A new voter may get the age of the old ones with its floor. That matters only if somebody relies on what it has lost. */
#define AGE_MATTERS(l, set) (STAGE(0, l) == 1 && (set) & NEW & ~OLD & (RELIED_ON(0) | RELIED_ON(1)))
#define GETS_AGE (AGE_MATTERS(rejoin_view, target) && (COVERS(heard | target, NEW) || WITHOUT == ASKING_ALL_FOR_AGE))

/* Voters that are in the same lists are interchangeable: sorting them merges states that differ in names only. */
#define KIND(v) (IN(OLD, v) + 2 * IN(NEW, v) + 4 * IN(NEW2, v) + 8 * IN(GONE, v) + 16 * IN(DEAD, v))
#define KEY2(v, n) (2 * IN(sets[n], v) + IN(sets[n + 1], v))
#define KEY6(v, n) (16 * KEY2(v, n) + 4 * KEY2(v, n + 2) + KEY2(v, n + 4))
#define KEY(v) (list[v] << 18 | KEY6(v, 0) << 12 | KEY6(v, 6) << 6 | KEY6(v, 12))
inline tidy() {
#if PROMISE == ONE_LEADS
  /* What a leader holds and does not rely on, it can get again by CONFIRMS. */
  held(0) = (role[0] == leading -> held(0) & RELIED_ON(0) : held(0));
  held(1) = (role[1] == leading -> held(1) & RELIED_ON(1) : held(1));
  too_late = too_late * (role[0] == leading && acks(0) || role[1] == leading && acks(1));
#else
  /* A leader's rounds matter only as the proof of rule 7. */
  acks(0) = (role[0] == leading && !aim(0) -> 0 : acks(0));
  acks(1) = (role[1] == leading && !aim(1) -> 0 : acks(1));
#endif
  adopted = adopted & (~floored | RELIED_ON(0) & ~held(0) | RELIED_ON(1) & ~held(1));
#ifndef TRACE
  i = 1;
  do
  :: i >= V -> break
  :: else ->
    j = i - 1;
    if
    :: KIND(i) == KIND(j) && KEY(j) < KEY(i) ->
      s = list[j]; list[j] = list[i]; list[i] = s;
      for (s : 0 .. SETS - 2) { sets[s] = sets[s] ^ (IN(sets[s], i) ^ IN(sets[s], j)) * (BIT(i) | BIT(j)) };
      i = (i > 1 -> i - 1 : 2)
    :: else -> i++
    fi
  od;
#endif
  i = 0; j = 0; s = 0; x = 0; unmarked = 0
}

#define PUT(set, v) set = set | BIT(v)
#define DROP(set, v) set = set & ~BIT(v)
#define PUT_IF(set, v, condition) set = set | (condition) << (v)

inline forget_rounds(bits) { outlasts[0] = outlasts[0] & ~(bits); outlasts[1] = outlasts[1] & ~(bits) }
inline end_rejoin() { rejoin = idle; target = 0; polled = 0; heard = 0; rejoin_view = 0; rejoin_high = 0 }
inline unaim(c, v) { DROP(aim(c), v); proved[c] = proved[c] && aim(c) }
inline take(c, v) { PUT(held(c), v); DROP(held(1 - c), v); unaim(0, v); unaim(1, v) }
inline store(v, is_high) {
  PUT_IF(high, v, is_high);
#if PROMISE == TERMS_GROW && (EARLIER || WITHOUT == FLOOR_OVER_RECORD)
  if :: is_high -> DROP(hidden_floor, v) :: else -> PUT_IF(hidden_floor, v, !IN(high, v)) fi
#endif
}
/* Rule 6: a voter counts only for rounds that are sent after it was taken. */
inline adopt(c, v, is_high) { take(c, v); store(v, is_high); acks(c) = 0; forget_rounds(BIT(2 + c)) }

/* ---- What happens at one voter ---- */
#define ANSWERS(c) (list[v] == view[c] && role[c] != standby)
/* A leader keeps its ledger when it follows: it counts confirms of an earlier list, also those of new voters. */
#define ANSWERS_LEADER(c) (role[c] == leading && IS_EARLIER(list[v], view[c]))
#define WILL_HELP(k, c) (role[c] == leading && k < CHANGES && STAGE(k, view[c]) == 1 && HELPS(acks(c), BOTH(k), v))
#define HAS_NO_DATA (!IN(floored | adopted, v))

/* Other attempts that get a high term are left out: they keep the promise, and only spread high numbers. */
#define GRANTS(c) \
  :: d_step { role[c] == granting && ANSWERS(c) && HELPS(held(c), FOR_LEASES(view[c]), v) && ELIGIBLE(c, v) && \
              (IS_PICKED(c) || !IN(high, v) || WITHOUT == FLOOR_OVER_RECORD && IN(hidden_floor, v)) -> \
       printf("%c grants to candidate %d\n", 'a' + v, c); take(c, v); store(v, 0); tidy() }

/* For ONE_LEADS a leader may adopt an eligible voter without proof, in the step that confirms it. */
#define CONFIRMS(c) \
  :: d_step { role[c] != granting && (ANSWERS(c) || ANSWERS_LEADER(c)) && \
              (HELPS(acks(c), FOR_LEASES(view[c]), v) || WILL_HELP(0, c) || WILL_HELP(1, c)) && \
              (IN(held(c), v) || PROMISE == ONE_LEADS && role[c] == leading && ELIGIBLE(c, v) && !IN(too_late, v)) && \
              (PROMISE == ONE_LEADS || role[c] == verifying || aim(c) && !proved[c]) -> \
       printf("%c confirms candidate %d\n", 'a' + v, c); take(c, v); PUT(acks(c), v); store(v, IS_PICKED(c)); tidy() }

/* Rule 7. Its last way relies on the leader's clock (protocol.md, section 15): a deposed leader does not use it. */
#define LACKS(c) (role[c] == leading && ASKS(view[c], v) && !IN(held(c), v))
#define MAY_ADOPT(c) (LACKS(c) && ANSWERS(c))
#define ADOPTS(c) \
  :: d_step { LACKS(c) && (ANSWERS(c) || list[v] == NONE || ANSWERS_LEADER(c)) && \
              !aim(c) && !acks(c) && (PROMISE == TERMS_GROW || HAS_NO_DATA && !MAY_RESET_ALONE(view[c])) -> \
       printf("candidate %d sees that it lacks %c\n", c, 'a' + v); PUT(aim(c), v); tidy() } \
  :: d_step { MAY_ADOPT(c) && proved[c] && IN(aim(c), v) -> \
       printf("candidate %d adopts %c\n", c, 'a' + v); PUT_IF(adopted, v, HAS_NO_DATA); \
       adopt(c, v, 0); tidy() } \
  :: d_step { MAY_ADOPT(c) && PROMISE == TERMS_GROW && !IN(high & ~hidden_floor, v) && !HAS_NO_DATA -> \
       printf("candidate %d adopts %c, which has no later term\n", c, 'a' + v); adopt(c, v, 0); tidy() } \
  :: d_step { MAY_ADOPT(c) && HAS_NO_DATA && MAY_RESET(view[c], v) && picked != ELECTED -> \
       printf("candidate %d adopts %c with the outside floor\n", c, 'a' + v); PUT(adopted, v); \
       adopt(c, v, (picked > 0)); tidy() }

/* An empty voter takes the list of the first writer. C3 moves it on from there, in the script of a request;
 * here that is a step of its own. */
#define MOVES(k, l) (IN(OLD_OF(k) | NEW_OF(k), v) && (MOVES_ON(k, list[v], l) || \
                     WITHOUT == OWN_LISTS_ONLY && l == BOTH(k) && list[v] != l))
#define TAKES_LIST(l) \
  :: d_step { IN(written, l) && (list[v] == NONE -> ASKS(l, v) : MOVES(0, l) || MOVES(1, l)) -> \
       printf("%c takes list %d\n", 'a' + v, l); list[v] = l; tidy() }

/* C5, C6: the two rounds of the command. The move itself is TAKES_LIST. */
#define ALL(k) ((OLD_OF(k) | NEW_OF(k)) & ~GONE)
#define COMMAND(k) \
  :: d_step { !INSTANT && step[k] == first_round && IN(ALL(k) & ~moved(k), v) && list[v] == BOTH(k) && \
              (IN(floored, v) || WITHOUT == NEED_OF_FLOOR) -> \
       printf("command %d reads %c\n", k, 'a' + v); PUT(moved(k), v); \
       read_high[k] = read_high[k] || IN(high, v); tidy() } \
  :: d_step { step[k] == second_round && IN(moved(k) & ~raised(k), v) && list[v] == BOTH(k) && \
              (IN(floored, v) || WITHOUT == NEED_OF_FLOOR) -> \
       printf("command %d raises %c\n", k, 'a' + v); PUT(raised(k), v); \
       PUT_IF(high, v, read_high[k] && WITHOUT != RAISE); tidy() }

/* The limit OLD_LIST_FORGETS: a loss after which candidates could take the old list for a new installation. */
#define FORGETS(k) (is_marked[k] && MAJORITY(unmarked & ~DEAD, OLD_OF(k)) && \
                    (STALE || CHANGES == 2 || COVERS(unmarked, NEW) || RELEASED && MAJORITY(unmarked, NEW)))
#define LACKS_MARK(k, l) (l == NONE || l == L_REMEMBERED || l != BOTH(k) && NUMBER(l) <= NUMBER(BOTH(k)) || \
                          FROM(1) == L_OLD && l != BOTH(k) && l != TO(k))
/* A server that restarts with its data, or fails over, loses its memory and keeps its list. */
inline lose(v, keeps_list) {
  x = 0;
  for (j : 0 .. CHANGES - 1) {
    unmarked = BIT(v) | GONE;
    for (i : 0 .. V - 1) { PUT_IF(unmarked, i, LACKS_MARK(j, list[i])) };
    x = x || FORGETS(j)
  };
  if
  :: x && !keeps_list && LIMIT != OLD_LIST_FORGETS && WITHOUT != MARKING_ALL  /* that case has one loss among three */
  :: else ->
    losses++; list[v] = list[v] * keeps_list;
    printf("%c LOSES ITS DATA, and has list %d\n", 'a' + v, list[v]);
    DROP(floored, v); DROP(adopted, v); DROP(high, v); DROP(hidden_floor, v); PUT_IF(too_late, v, LEDGER);
    DROP(held(0), v); DROP(held(1), v); unaim(0, v); unaim(1, v);
    if :: IN(target, v) -> end_rejoin() :: else fi;
    for (j : 0 .. CHANGES - 1) {
      if :: WITHOUT != SAME_INSTANCE && !IN(raised(j), v) -> DROP(moved(j), v) :: else fi
    }
  fi
}

/* Rule 11, by a candidate of any election. A poll gives an empty voter no list, so the voter may have any by now.
 * Where a reset is allowed, too, a reseed adds nothing to ONE_LEADS but the age. */
#define SEES_NO_FLOOR(l) (rejoin == idle && IN(written, l) && !IN(floored, v) && ASKS(l, v) && \
                          (list[v] == NONE || list[v] == l || IS_EARLIER(list[v], l)))
#define REJOINS(l) \
  :: d_step { SEES_NO_FLOOR(l) && \
              (PROMISE == TERMS_GROW || MAY_RESEED_ALONE(l) && !MAY_RESET_ALONE(l) || AGE_MATTERS(l, BIT(v))) -> \
       printf("somebody with list %d begins to reseed %c\n", l, 'a' + v); \
       rejoin = reseed; rejoin_view = l; target = BIT(v); tidy() } \
  :: d_step { SEES_NO_FLOOR(l) && !MAY_RESET_ALONE(l) -> \
       printf("somebody with list %d wants to reset %c\n", l, 'a' + v); \
       rejoin = reset; rejoin_view = l; target = BIT(v); tidy() }

proctype Voter(byte v) {
end:
  do
  GRANTS(0)
  GRANTS(1)
  CONFIRMS(0)
  CONFIRMS(1)
  ADOPTS(0)
  ADOPTS(1)
  TAKES_LIST(L_OLD)
  TAKES_LIST(L_BOTH)
  TAKES_LIST(L_NEW)
  TAKES_LIST(L_FRESH)
#if REMEMBERED
  TAKES_LIST(L_REMEMBERED)
#endif
  COMMAND(0)
#if CHANGES == 2
  TAKES_LIST(L_BOTH2)
  TAKES_LIST(L_NEW2)
  COMMAND(1)
#endif
  :: d_step { losses < LOSSES && list[v] != NONE -> lose(v, 0); tidy() }
  :: d_step { losses < LOSSES && list[v] != NONE -> lose(v, 1); tidy() }

  REJOINS(L_OLD)
  REJOINS(L_BOTH)
  REJOINS(L_NEW)
  REJOINS(L_FRESH)
#if REMEMBERED
  REJOINS(L_REMEMBERED)
#endif
#if CHANGES == 2
  REJOINS(L_BOTH2)
  REJOINS(L_NEW2)
#endif
  :: d_step { rejoin == reseed && list[v] == rejoin_view && IN(floored & ~target, v) && HELPS(polled, rejoin_view, v) ->
       printf("  and reads %c\n", 'a' + v); PUT(polled, v); rejoin_high = rejoin_high || IN(high, v); tidy() }
  :: d_step { rejoin == reseed && list[v] == rejoin_view && IN(target & ~floored, v) &&
              (MAY_RESEED_ALONE(rejoin_view) || HAS_ASKED) &&
              (QUORUM(polled, rejoin_view) || WITHOUT == RESEED_FROM_BOTH && MAJORITY(polled, FIRST(rejoin_view))) ->
       printf("%c is reseeded\n", 'a' + v); PUT(floored, v); PUT_IF(high, v, rejoin_high);
       PUT_IF(adopted, v, GETS_AGE); end_rejoin(); tidy() }
  :: d_step { (rejoin == reset || rejoin == reseed && (!MAY_RESEED_ALONE(rejoin_view) || AGE_MATTERS(rejoin_view, target))) &&
              (list[v] == rejoin_view || list[v] == NONE) && IN(NEW & ~heard & ~target, v) ->
       printf("  and hears from %c\n", 'a' + v); PUT(heard, v); tidy() }
  :: d_step { list[v] != NONE && !IN(floored, v) && ASKS(list[v], v) &&
              (MAY_RESET(list[v], v) || FORGOTTEN && list[v] == L_OLD && IN(OLD, v)) ->
       printf("%c gets the outside floor under list %d\n", 'a' + v, list[v]);
       PUT(floored, v); PUT_IF(high, v, picked > 0);
       if :: IN(target, v) -> end_rejoin() :: else fi; tidy() }
  od
}

/* ---- What a candidate decides ---- */
#if PROMISE == ONE_LEADS
#define MAY_BEGIN (c == 0 || role[0] != standby)
#else
/* Candidate 0 makes the picked attempt, and then the later ones. Candidate 1 makes those with smaller terms. */
#define MAY_BEGIN (c == 0 || EARLIER && picked != ELECTED)
#endif
#define WITH_LIST(l) \
  :: d_step { role[c] == standby && IN(written, l) && MAY_BEGIN -> \
       printf("candidate %d begins an attempt with list %d\n", c, l); \
       role[c] = granting; view[c] = l; is_later[c] = (picked == ELECTED); \
       picked = (PROMISE == TERMS_GROW && c == 0 && !picked -> 1 : picked) } \
  :: d_step { (role[c] == leading || WITHOUT == END_OF_ATTEMPT && role[c] == granting) && FOLLOWS(view[c], l) -> \
       printf("candidate %d goes on to list %d\n", c, l); view[c] = l }

inline end_ballot(c) {
  role[c] = standby; view[c] = 0; held(c) = 0; acks(c) = 0; basis(c) = 0; aim(c) = 0; proved[c] = 0;
  is_later[c] = 0; led_from_old[c] = 0; forget_rounds(BIT(c) | BIT(2 + c))
}

proctype Candidate(byte c) {
end:
  do
  WITH_LIST(L_OLD)
  WITH_LIST(L_BOTH)
  WITH_LIST(L_NEW)
  WITH_LIST(L_FRESH)
#if REMEMBERED
  WITH_LIST(L_REMEMBERED)
#endif
#if CHANGES == 2
  WITH_LIST(L_BOTH2)
  WITH_LIST(L_NEW2)
#endif
  :: d_step { role[c] == granting && QUORUM(held(c), FOR_LEASES(view[c])) ->
       printf("candidate %d has a quorum of grants\n", c); term_falls = is_later[c]; assert(!term_falls);
       role[c] = verifying;
       /* Rule 4: all of them have stored the term before the verification is sent. */
       high = high | held(c) * IS_PICKED(c);
       hidden_floor = hidden_floor & ~(held(c) * IS_PICKED(c)); tidy() }
  :: d_step { (role[c] == verifying || role[c] == leading) && QUORUM(acks(c), FOR_LEASES(view[c])) ->
       printf("candidate %d LEADS by list %d\n", c, view[c]);
#if PROMISE == ONE_LEADS
       two_lead = (role[1 - c] == leading); assert(!two_lead);
       basis(c) = acks(c);
       for (j : 0 .. 1) { outlasts[j] = outlasts[j] & ~(BIT(c) | BIT(2 + c)) | IN(outlasts[j], 2 + c) << c };
#endif
#if WITNESS == LEADER_STAYS
       led_from_old[c] = led_from_old[c] || view[c] == L_OLD && step[0] == idle;
       witness = led_from_old[c] && view[c] == L_NEW; assert(!witness);
#elif WITNESS == LEADS_NEXT_TO_ODD
       witness = view[c] == L_BOTH && list[V - 1] == L_BOTH2; assert(!witness);
#endif
       role[c] = leading; proved[c] = (aim(c) != 0); acks(c) = 0;
       if :: IS_PICKED(c) -> picked = ELECTED; end_ballot(c) :: else fi; tidy() }
  /* A round is given up; a lease lapses or is released; an attempt fails, but not the picked one, which would prove nothing. */
  :: d_step { role[c] == leading && acks(c) -> acks(c) = 0; forget_rounds(BIT(2 + c)); tidy() }
  :: d_step { role[c] != standby && !IS_PICKED(c) -> printf("candidate %d ends\n", c); end_ballot(c); tidy() }
  od
}

/* ---- What a command decides: C5 to C7. It may stop for ever at any point, or be run again. ---- */
#if WITHOUT == MARKING_ALL
#define ENOUGH(set) (MAJORITY(set, OLD_OF(k)) && MAJORITY(set, NEW_OF(k)))
#else
#define ENOUGH(set) COVERS(set, ALL(k))
#endif
#define AT(v, l) (v < V && list[v % V] == l) << v
#define READY(k) (floored & (AT(0, BOTH(k)) | AT(1, BOTH(k)) | AT(2, BOTH(k)) | AT(3, BOTH(k)) | AT(4, BOTH(k)) | AT(5, BOTH(k))))
inline clear(k) { moved(k) = 0; raised(k) = 0; read_high[k] = 0; outlasts[k] = 0 }

proctype Command(byte k) {
end:
  do
  :: d_step { step[k] == idle && DEPLOYED(k) ->
       printf("command %d begins\n", k); step[k] = first_round; PUT(written, BOTH(k)) }
  :: d_step { step[k] == first_round && ENOUGH((INSTANT -> READY(k) : moved(k))) ->
       step[k] = second_round; is_marked[k] = 1; raised(k) = INSTANT * ALL(k) }
  :: d_step { step[k] == second_round && ENOUGH(raised(k)) ->
       printf("command %d begins to wait\n", k); step[k] = waiting; clear(k);
       for (j : 0 .. 1) {
         PUT_IF(outlasts[k], j, basis(j) != 0); PUT_IF(outlasts[k], 2 + j, PROMISE == ONE_LEADS && acks(j) != 0)
       }; tidy() }
  :: d_step { step[k] == waiting && (!outlasts[k] || WITHOUT == WAIT) ->
       printf("command %d finishes\n", k); step[k] = done; clear(k); PUT(written, TO(k));
       PUT_IF(written, L_FRESH, k == 0) }
  :: d_step { step[k] != idle && step[k] != done ->
       printf("command %d dies and is run again\n", k); step[k] = first_round; clear(k); tidy() }
  :: d_step { k == 0 && rejoin != idle -> end_rejoin(); tidy() }
  od
}

init {
  atomic {
    fill_tables(j, i);
    floored = (EMPTY -> OLD : OLD | NEW | NEW2);
    PUT_IF(written, L_FRESH, LIMIT == NEW_LIST_EARLY);
    PUT_IF(written, L_REMEMBERED, REMEMBERED);
    for (i : 0 .. V - 1) {
      list[i] = (IN(floored, i) -> L_OLD : NONE);
      if :: !IN(DEAD, i) -> run Voter(i) :: else fi
    };
    i = 0;
    run Candidate(0); run Candidate(1);
    run Command(0);
#if CHANGES == 2
    run Command(1)
#endif
  }
}
