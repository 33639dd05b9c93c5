openapi: 3.1.0
info:
  title: Quorate
  version: 0.11.0
  summary: The HTTP API of `quorate run`, `quorate exec` and `quorate agent`.
  description: |
    A path that takes GET also takes HEAD and OPTIONS, with the same status code, except that `OPTIONS /` gets that of
    `/readyz`. Other methods get 405, and other paths 404. Later versions may add fields to responses.

    How to use it: docs/reference/http-api.md, and docs/libraries/http.md for the leases.
  license: { name: Apache-2.0, identifier: Apache-2.0 }
servers:
  - url: http://localhost:9797
    description: "`http.listen`. `quorate agent` also listens on the Unix socket `http.socket`."
security: []
tags:
  - { name: leases, description: Leases for local programs. Only `quorate agent` has these routes. }
  - { name: election, description: "Who leads, and planned handovers." }
  - { name: health, description: Probes and metrics. }
  - { name: page, description: The page for browsers. }

paths:
  /leases:
    post:
      tags: [leases]
      operationId: takeLease
      summary: Take a lease
      description: |
        The request is a lock or a `campaign`. Pauses, switchovers, priorities and the history apply only to campaigns. Closing the
        connection cancels the wait.
      security: [{}, token: []]
      parameters:
        - name: Quorate-Lease-Id
          in: header
          description: |
            The id for the new lease: random, and new for each request. With it the client can delete a lease
            whose response it never got.
          schema: { $ref: "#/components/schemas/ChosenLeaseId" }
      requestBody:
        required: true
        content: { application/json: { schema: { $ref: "#/components/schemas/LeaseRequest" } } }
      responses:
        "200":
          description: The client holds the lease. The durations include the wait.
          content: { application/json: { schema: { $ref: "#/components/schemas/Lease" } } }
        "400": { $ref: "#/components/responses/Error", description: "`bad-request`: a field is missing, unknown or wrong, or the id has been used." }
        "403": { $ref: "#/components/responses/Error", description: "`forbidden`: see who may ask in docs/libraries/http.md." }
        "408": { $ref: "#/components/responses/Error", description: "`timeout`: the body did not arrive within 10 s." }
        "409":
          description: The lease was not taken.
          content: { application/json: { schema: { $ref: "#/components/schemas/NotTaken" } } }
        "410": { $ref: "#/components/responses/Error", description: "`over`: the id was deleted while the request waited." }
        "413": { $ref: "#/components/responses/Error", description: "`too-large`: the body has more than 4096 bytes." }
        "415": { $ref: "#/components/responses/Error", description: "`unsupported-media-type`: the body is not `application/json`." }
        "429":
          description: "`too-many-leases` or `too-many-waiting`."
          headers:
            Retry-After: { description: Seconds., required: true, schema: { type: integer } }
          content: { application/json: { schema: { $ref: "#/components/schemas/Error" } } }
        "500": { $ref: "#/components/responses/Error", description: "`internal`." }
        "503": { $ref: "#/components/responses/Error", description: "`shutting-down`: the agent is shutting down. Requests that wait get this, too." }

  /leases/{id}/keep:
    post:
      tags: [leases]
      operationId: keepLease
      summary: Keep a lease alive, and learn whether the work must stop
      security: [{}, token: []]
      parameters: [$ref: "#/components/parameters/LeaseId"]
      requestBody:
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                waitMs:
                  description: Long polling. The agent responds when the lease changes, at the latest after this time or half a TTL.
                  type: [integer, "null"]
                  minimum: 0
                  maximum: 86400000
      responses:
        "200":
          description: The lease's new deadlines. Its end is never earlier than in a previous response.
          content: { application/json: { schema: { $ref: "#/components/schemas/Promise" } } }
        "400": { $ref: "#/components/responses/Error", description: "`bad-request`: a field is missing, unknown or wrong." }
        "403": { $ref: "#/components/responses/Error", description: "`forbidden`: see who may ask in docs/libraries/http.md." }
        "408": { $ref: "#/components/responses/Error", description: "`timeout`: the body did not arrive within 10 s." }
        "410": { $ref: "#/components/responses/Error", description: "`over`: deleted, past its end, or unknown. Stop the work." }
        "413": { $ref: "#/components/responses/Error", description: "`too-large`: the body has more than 4096 bytes." }
        "415": { $ref: "#/components/responses/Error", description: "`unsupported-media-type`: the body is not `application/json`." }

  /leases/{id}:
    delete:
      tags: [leases]
      operationId: releaseLease
      summary: Release a lease, because the work has ended or will not begin
      description: It also ends a request with this `Quorate-Lease-Id`. It takes effect even if the client hangs up.
      security: [{}, token: []]
      parameters:
        - $ref: "#/components/parameters/LeaseId"
        - name: hold
          in: query
          description: "`false` ends the hold of `holdAtLeastMs`, for work that has failed or has not begun."
          schema: { type: boolean, default: true }
        - name: cause
          in: query
          description: >-
            Why a leadership ends, for the history and the churn alert. `shutdown` means that the program was told to stop, and `error`
            that its work has failed. It has no effect on a lock, or once the agent has told the work to stop.
          schema: { type: string, enum: [shutdown, error] }
      responses:
        "204": { description: "Others can take the name, once `holdAtLeastMs` has passed. Also if the lease was over or unknown." }
        "400": { $ref: "#/components/responses/Error", description: "`bad-request`: an unknown `cause`, or another unknown query during a hold. The work counts as ended, and a hold goes on." }
        "403": { $ref: "#/components/responses/Error", description: "`forbidden`: see who may ask in docs/libraries/http.md." }

  /holder:
    get:
      tags: [leases]
      operationId: getHolder
      summary: Ask the voters who holds a name, without taking it
      description: A holder that has crashed is shown until its lease has expired. Only taking a name excludes others.
      security: [{}, token: []]
      parameters:
        - { name: name, in: query, required: true, schema: { type: string, minLength: 1, maxLength: 200 } }
        - { name: limit, in: query, description: The `limit` of the lock., schema: { type: integer, minimum: 1, maximum: 64, default: 1 } }
      responses:
        "200":
          description: What a majority of the voters showed.
          content:
            application/json:
              schema:
                type: object
                required: [name, holder, holders]
                properties:
                  name: { type: string, description: In Unicode's form NFC. }
                  holder: { $ref: "#/components/schemas/Leader", description: The holder of the lowest slot that is held; null if nobody holds the name. }
                  holders: { type: array, items: { $ref: "#/components/schemas/Leader" }, description: One for each slot. }
        "400": { $ref: "#/components/responses/Error", description: "`bad-request`: a parameter is missing, unknown or wrong." }
        "403": { $ref: "#/components/responses/Error", description: "`forbidden`: see who may ask in docs/libraries/http.md." }
        "409": { $ref: "#/components/responses/Error", description: "`locked`: another kind of Redis lock has the name, and names no holder." }
        "500": { $ref: "#/components/responses/Error", description: "`internal`." }
        "503": { $ref: "#/components/responses/Error", description: "`voters-missing`: too few voters respond to tell." }

  /leaderz:
    get:
      tags: [election]
      operationId: leaderz
      summary: Whether this candidate leads
      description: A worker calls this before each operation that only the leader may perform.
      parameters: [$ref: "#/components/parameters/PromisedTime", $ref: "#/components/parameters/Election"]
      responses:
        "200":
          description: It leads, and nobody else leads within `forMs`.
          headers:
            Quorate-Promise-Ms: { $ref: "#/components/headers/Promise" }
            Quorate-Term: { $ref: "#/components/headers/Term" }
            Quorate-Leader: { $ref: "#/components/headers/Leader" }
            Quorate-Validity-Ms: { $ref: "#/components/headers/Validity" }
          content: { text/plain: { schema: { type: string } } }
        "400": { $ref: "#/components/responses/Text", description: "`forMs` is not valid, or the request must name exactly one of several elections." }
        "404": { $ref: "#/components/responses/NoSuchElection" }
        "503":
          description: It does not lead, or its work must stop.
          headers:
            Quorate-Term: { $ref: "#/components/headers/Term" }
            Quorate-Leader: { $ref: "#/components/headers/Leader" }
            Quorate-Validity-Ms: { $ref: "#/components/headers/Validity" }
          content: { text/plain: { schema: { type: string } } }

  /verify:
    get:
      tags: [election]
      operationId: verify
      summary: Ask the voters to confirm a term, and get a time in which nobody else can lead
      description: |
        Call this before an operation whose target cannot check fencing tokens. A handover waits for the promised time and `timing.fenceMargin`.
      parameters:
        - { name: term, in: query, required: true, schema: { $ref: "#/components/schemas/Term" } }
        - name: forMs
          in: query
          description: The maximum duration of your operation, which is promised in full or refused. The default is the rest of the lease. 0 only verifies the term.
          schema: { type: integer, minimum: 0 }
        - $ref: "#/components/parameters/Election"
      responses:
        "200":
          description: A majority confirmed the term after the request arrived.
          headers:
            Quorate-Term: { $ref: "#/components/headers/Term" }
            Quorate-Promise-Ms: { $ref: "#/components/headers/Promise" }
            Quorate-Validity-Ms:
              description: The same as `Quorate-Promise-Ms`.
              required: true
              schema: { $ref: "#/components/schemas/Milliseconds" }
          content: { text/plain: { schema: { type: string } } }
        "400": { $ref: "#/components/responses/Text", description: "`term` or `forMs` is not valid, or no election is named." }
        "404": { $ref: "#/components/responses/NoSuchElection" }
        "409": { $ref: "#/components/responses/Text", description: A majority confirmed another term. }
        "503": { $ref: "#/components/responses/Text", description: "This candidate does not lead, is stopping, has less than `forMs` left, or no majority responded." }

  /status:
    get:
      tags: [election]
      operationId: status
      summary: Everything that this candidate knows
      parameters: [$ref: "#/components/parameters/Election", $ref: "#/components/parameters/Slot"]
      responses:
        "200":
          description: The status of one election, or a summary of several.
          content:
            application/json:
              schema:
                oneOf:
                  - $ref: "#/components/schemas/Status"
                  - $ref: "#/components/schemas/SetStatus"
        "400": { $ref: "#/components/responses/WhichElection" }
        "404": { $ref: "#/components/responses/NoSuchElection" }

  /watch:
    get:
      tags: [election]
      operationId: watch
      summary: The present state, then every change
      parameters: [$ref: "#/components/parameters/PromisedTime", $ref: "#/components/parameters/Election", $ref: "#/components/parameters/Slot"]
      responses:
        "200":
          description: |
            Server-sent events, and a comment every 15 s. OpenAPI 3.1 cannot describe a stream: the schema is that of
            one event, with its `data` parsed as JSON. HEAD and OPTIONS get no stream.
          content:
            text/event-stream:
              schema: { $ref: "#/components/schemas/Event" }
        "400": { $ref: "#/components/responses/Text", description: "`forMs` is not valid, or the request names more than one election." }
        "404": { $ref: "#/components/responses/NoSuchElection" }
        "503": { $ref: "#/components/responses/Text", description: 128 clients watch already. }

  /resign:
    post:
      tags: [election]
      operationId: resign
      summary: Hand leadership over
      description: Responds when the work has stopped, all promises have passed, and the lease is released.
      security: [{}, token: []]
      parameters:
        - name: forMs
          in: query
          description: How long this candidate does not campaign, at least 1000. The longest wait wins. 0 ends the wait, and hands nothing over.
          schema: { type: integer, minimum: 0, maximum: 3600000, default: 30000 }
        - name: election
          in: query
          description: Some of several elections. Without it, all.
          schema: { type: array, items: { type: string } }
      responses:
        "200":
          description: This candidate does not lead any more. With `forMs=0`, its wait has ended.
          headers:
            Quorate-Term: { $ref: "#/components/headers/Term", description: "The term that ended, if it was one." }
          content: { text/plain: { schema: { type: string } } }
        "202":
          description: Its work takes longer than a minute to stop, or `/verify` has promised more time than that.
          headers:
            Quorate-Term: { $ref: "#/components/headers/Term", description: "The term that ends, if it is one." }
          content: { text/plain: { schema: { type: string } } }
        "400": { $ref: "#/components/responses/Text", description: A parameter is unknown or wrong. }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NoSuchElection" }

  /switchover:
    post:
      tags: [election]
      operationId: switchover
      summary: Choose the next leader
      description: Any candidate of the election takes this request.
      security: [{}, token: []]
      parameters:
        - { name: to, in: query, required: true, description: The identity of the next leader., schema: { type: string, minLength: 1 } }
        - { name: dryRun, in: query, description: Change nothing., schema: { type: boolean, default: false } }
        - $ref: "#/components/parameters/Election"
      responses:
        "200": { $ref: "#/components/responses/Text", description: "That candidate leads and its work is ready, or it would lead." }
        "202": { $ref: "#/components/responses/Text", description: "The handover takes longer than a minute, or the next leader's work takes that long to get ready. The text says whether the request still stands." }
        "400": { $ref: "#/components/responses/Text", description: "A parameter is missing, unknown or wrong." }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NoSuchElection" }
        "409": { $ref: "#/components/responses/Text", description: "Refused, another candidate took over, the work of that candidate failed, or it leads already and was asked to stop over 30 s ago." }

  /readyz:
    get:
      tags: [health]
      operationId: readyz
      summary: Whether this candidate leads, or can take part in the election
      parameters:
        - $ref: "#/components/parameters/Role"
        - $ref: "#/components/parameters/PromisedTime"
        - $ref: "#/components/parameters/Quorum"
        - $ref: "#/components/parameters/Election"
      responses:
        "200":
          description: Ready. It has the headers if the request asks for the leader.
          headers:
            Quorate-Promise-Ms: { $ref: "#/components/headers/Promise" }
            Quorate-Term: { $ref: "#/components/headers/Term", description: "The term, unless the candidate leads several of the elections." }
          content: { text/plain: { schema: { type: string } } }
        "400": { $ref: "#/components/responses/Text", description: "`role`, `forMs` or `quorum` is not valid or mistyped, or `forMs` is above 0 in a check that standbys pass." }
        "404": { $ref: "#/components/responses/NoSuchElection" }
        "503": { $ref: "#/components/responses/Text", description: Not ready. }

  /livez:
    get:
      tags: [health]
      operationId: livez
      summary: Whether the election loop runs, and the candidate is not stuck
      responses:
        "200": { $ref: "#/components/responses/Text", description: Alive. }
        "503": { $ref: "#/components/responses/Text", description: The process should be restarted. }

  /healthz:
    get:
      tags: [health]
      operationId: healthz
      summary: "`/livez` under another name"
      responses:
        "200": { $ref: "#/components/responses/Text", description: Alive. }
        "503": { $ref: "#/components/responses/Text", description: The process should be restarted. }

  /metrics:
    get:
      tags: [health]
      operationId: metrics
      summary: The metrics for Prometheus
      description: docs/reference/metrics.md lists the series.
      responses:
        "200": { $ref: "#/components/responses/Text", description: The text format of Prometheus. }
        "500": { $ref: "#/components/responses/Text", description: The series cannot be written. }

  /:
    get:
      tags: [page]
      operationId: root
      summary: A page for browsers, and the leader's name for programs
      description: A client that accepts `text/html` gets the page. The status code is that of `/readyz`, without regard to the work and its revision, and `readiness` defaults to `candidate`.
      parameters:
        - $ref: "#/components/parameters/Role"
        - $ref: "#/components/parameters/PromisedTime"
        - $ref: "#/components/parameters/Quorum"
        - $ref: "#/components/parameters/Election"
      responses:
        "200": { $ref: "#/components/responses/Root", description: Ready. }
        "400": { $ref: "#/components/responses/Text", description: "`role`, `forMs` or `quorum` is not valid." }
        "404":
          description: The candidate takes no part in that election. A browser gets the page, which says so.
          content: { text/plain: { schema: { type: string } }, text/html: { schema: { type: string } } }
        "503": { $ref: "#/components/responses/Root", description: Not ready. }

  /page.css:
    get:
      tags: [page]
      operationId: pageStyle
      summary: The style of the page
      responses:
        "200": { description: The style., content: { text/css: { schema: { type: string } } } }

  /page.js:
    get:
      tags: [page]
      operationId: pageScript
      summary: The script of the page
      responses:
        "200": { description: The script., content: { text/javascript: { schema: { type: string } } } }

components:
  securitySchemes:
    token:
      type: http
      scheme: bearer
      description: The token of `http.resignTokenFile`. Clients on the Unix socket or on loopback need none.

  parameters:
    Election:
      name: election
      in: query
      description: One of the several elections that a candidate takes part in.
      schema: { type: string }
    Slot:
      name: slot
      in: query
      description: With `election`, one slot of `exec --limit`. The default is the slot that the process holds, or else slot 0.
      schema: { type: integer, minimum: 0 }
    Role:
      name: role
      in: query
      description: "`any`: able to take part; `leader`: leading; `standby`: able, and not leading. Without it, the key `readiness` decides."
      schema: { type: string, enum: [any, leader, standby] }
    PromisedTime:
      name: forMs
      in: query
      description: |
        For how long nobody else leads after this candidate has said that it leads. At most `timing.stopGrace`. The default is 3000,
        or that limit if it is lower. Under `exec` and `agent` it is 0, except at `/leaderz`. A client that only watches gives 0.
      schema: { type: integer, minimum: 0 }
    Quorum:
      name: quorum
      in: query
      description: With `required`, a candidate is not able to take part after six TTLs without a quorum of voters.
      schema: { type: string, enum: [required] }
    LeaseId:
      name: id
      in: path
      required: true
      schema: { $ref: "#/components/schemas/ChosenLeaseId" }

  headers:
    Promise:
      description: Nobody else leads for this long, counted from before the request was sent.
      schema: { $ref: "#/components/schemas/Milliseconds" }
    Term:
      description: The term of the leader that this candidate knows.
      schema: { $ref: "#/components/schemas/Term" }
    Leader:
      description: The identity of that leader.
      schema: { type: string }
    Validity:
      description: What is left of this candidate's own lease; 0 on a standby. It is not the promised time, because a handover ends the lease early.
      required: true
      schema: { $ref: "#/components/schemas/Milliseconds" }

  responses:
    Text:
      description: A message for people.
      content: { text/plain: { schema: { type: string } } }
    WhichElection:
      description: The candidate takes part in several elections, and the request must name exactly one.
      content: { text/plain: { schema: { type: string } } }
    NoSuchElection:
      description: The candidate takes no part in that election.
      content: { text/plain: { schema: { type: string } } }
    Forbidden:
      description: The request is from a browser, has a wrong token, or comes from another host or through a proxy without one.
      content: { text/plain: { schema: { type: string } } }
    Root:
      description: The page, or the leader's name. It has the headers if it says that this candidate leads.
      headers:
        Quorate-Promise-Ms: { $ref: "#/components/headers/Promise" }
        Quorate-Term: { $ref: "#/components/headers/Term" }
      content:
        text/html: { schema: { type: string } }
        application/json:
          schema:
            type: object
            required: [name]
            properties:
              name: { type: string, description: The leader's identity; empty without a leader. }
    Error:
      description: A request for a lease failed.
      content: { application/json: { schema: { $ref: "#/components/schemas/Error" } } }

  schemas:
    Term:
      description: The number of a leadership, and its fencing token. Later leaderships of a name have larger terms.
      type: integer
      format: int64
      minimum: 0
    Milliseconds: { type: integer, format: int64, minimum: 0 }
    Time: { type: string, format: date-time }
    Role: { type: string, enum: [leader, standby] }
    Phase:
      description: "`jeopardy`: it leads, but its work must stop."
      type: string
      enum: [observing, electing, leading, jeopardy, stopping, resigned, paused]

    LeaseId: { type: string, pattern: "^[0-9a-f]{32}$", description: A secret. Anyone who has it can end the lease. }
    ChosenLeaseId: { type: string, pattern: "^-*([0-9a-fA-F]-*){32}$", description: "A `LeaseId` in any case, also as a UUID." }
    StopIn:
      $ref: "#/components/schemas/Milliseconds"
      description: When to begin to stop the work, counted from the agent's receipt of the request.
    EndsIn:
      $ref: "#/components/schemas/Milliseconds"
      description: When the work must have ended, counted from the agent's receipt of the request.

    LeaseRequest:
      type: object
      required: [name]
      additionalProperties: false
      properties:
        name: { type: string, minLength: 1, maxLength: 200, description: Printable text of at most 200 bytes. }
        waitMs: { type: [integer, "null"], minimum: 0, maximum: 86400000, description: How long to wait; 0 is one try. }
        ttlMs:
          description: |
            By default the agent's TTL. All clients of a name must use the same one: after voters have lost their data, a
            client with a shorter TTL can get the name before the end that was promised to its holder.
          type: [integer, "null"]
          minimum: 1000
          maximum: 600000
        onlyIfFree:
          description: Give up as soon as a live holder is seen. `waitMs` then waits only for voters and crashed holders.
          type: [boolean, "null"]
        limit: { type: [integer, "null"], minimum: 1, maximum: 64, description: How many may hold the name at a time. }
        campaign:
          description: |
            Whether this is a campaign, and not a lock. By default it is one without `waitMs`, `onlyIfFree` and `limit`. A
            campaign cannot have the last two.
          type: [boolean, "null"]
        holdAtLeastMs:
          description: After the `DELETE`, the agent keeps the name until this long after the grant.
          type: [integer, "null"]
          minimum: 0
          maximum: 86400000

    Lease:
      type: object
      required: [id, name, slot, term, ttlMs, stopInMs, endsInMs]
      properties:
        id: { $ref: "#/components/schemas/LeaseId" }
        name: { type: string, description: "In Unicode's form NFC. With a `limit`, the name of the slot." }
        slot: { type: integer, minimum: 0, description: "Which of the `limit` slots, from 0. Each has its own terms." }
        term: { $ref: "#/components/schemas/Term" }
        ttlMs: { $ref: "#/components/schemas/Milliseconds" }
        stopInMs: { $ref: "#/components/schemas/StopIn" }
        endsInMs: { $ref: "#/components/schemas/EndsIn" }

    Promise:
      type: object
      required: [stopInMs, endsInMs]
      properties:
        stopInMs: { $ref: "#/components/schemas/StopIn" }
        endsInMs: { $ref: "#/components/schemas/EndsIn" }
        reason:
          description: Present if the work must stop; `stopInMs` is then 0 for good. For logs; more values may be added.
          type: string
          examples: [resigned, shutdown, silent, lapsed, lost]

    Error:
      type: object
      required: [error, code]
      properties:
        error: { type: string, description: "A message for people, with the remedy." }
        code: { type: string, description: A machine-readable error code. Each response lists its codes. }

    NotTaken:
      type: object
      required: [error, code]
      properties:
        error: { type: string, description: A message for people. }
        code:
          description: |
            A campaign without `waitMs` can get only the last three. `paused` is for campaigns, also after `quorate resign`.
            `undecided` means that the wait ended although no live holder was seen. If it comes with a `holder`, that holder has let
            its lease expire, as after a crash, and `retryInMs` says for how long this host still has to watch the lease.
          type: string
          enum: [locked, voters-missing, voters-started, undecided, paused, other-voters, other-format, other-trust-servers]
        holder: { $ref: "#/components/schemas/Leader" }
        holders: { type: array, items: { $ref: "#/components/schemas/Leader" }, description: "With a `limit`: one for each slot." }
        retryInMs: { $ref: "#/components/schemas/Milliseconds", description: "The time until a retry can succeed, unless the lease is renewed. It is renewed during a hold, too." }

    Leader:
      description: Who leads, or holds a name; null if none is known.
      type: [object, "null"]
      required: [identity, cluster, address, term]
      properties:
        identity: { type: [string, "null"] }
        cluster: { type: [string, "null"] }
        namespace: { type: string, description: In Kubernetes. }
        node: { type: string, description: In Kubernetes. }
        address: { type: [string, "null"], description: Its `advertise` address. }
        term: { $ref: "#/components/schemas/Term" }

    Status:
      type: object
      required:
        [election, identity, role, phase, term, since, validityRemainingMs, leaseRemainingMs, ttlMs, quorum, voters,
         votersHeld, leader, voter, lastTransitions, pause, history, candidates]
      properties:
        election: { type: string }
        identity: { type: string, description: The name of this candidate. }
        namespace: { type: string, description: In Kubernetes. }
        node: { type: string, description: In Kubernetes. }
        role: { $ref: "#/components/schemas/Role" }
        phase: { $ref: "#/components/schemas/Phase" }
        term: { type: [integer, "null"], format: int64, description: The term that this candidate leads; null on a standby. }
        since: { $ref: "#/components/schemas/Time", description: When the role last changed. }
        validityRemainingMs: { $ref: "#/components/schemas/Milliseconds", description: What is left of its lease; 0 on a standby. }
        leaseRemainingMs:
          $ref: "#/components/schemas/Milliseconds"
          description: What is left of the known leader's lease unless it is renewed; 0 without a leader.
        ttlMs: { $ref: "#/components/schemas/Milliseconds" }
        quorum: { type: integer, description: How many voters a leader needs. }
        voters: { type: integer, description: How many voters there are. }
        votersHeld: { type: integer, description: How many voters count towards its lease. }
        leader: { $ref: "#/components/schemas/Leader" }
        leaderUnknown: { type: boolean, description: "True if `leader` is null, but this candidate cannot rule out a leader." }
        leaderId: { type: string, description: "The leader's `id` in `candidates`, if another member of a set leads." }
        notRenewedMs:
          $ref: "#/components/schemas/Milliseconds"
          description: For how long another leader has not been seen to renew. Present only if it has not renewed for half of its TTL.
        slot: { $ref: "#/components/schemas/Slot" }
        condition: { $ref: "#/components/schemas/Condition" }
        doubt: { $ref: "#/components/schemas/Doubt" }
        doubtKind: { $ref: "#/components/schemas/DoubtKind" }
        workProblem: { $ref: "#/components/schemas/WorkProblem" }
        workProblemKind: { $ref: "#/components/schemas/WorkProblemKind" }
        overview: { $ref: "#/components/schemas/Overview" }
        failures: { $ref: "#/components/schemas/Failures" }
        work: { $ref: "#/components/schemas/Work" }
        voter: { type: array, items: { $ref: "#/components/schemas/Voter" } }
        voterChange: { $ref: "#/components/schemas/VoterChange" }
        lastTransitions:
          description: The latest 16 changes, oldest first.
          type: array
          maxItems: 16
          items: { $ref: "#/components/schemas/Transition" }
        pause: { $ref: "#/components/schemas/Pause" }
        pastPauses:
          description: The latest 20 pauses that this candidate saw end, with the end as `until`. Absent if there are none.
          type: array
          items: { $ref: "#/components/schemas/Pause" }
        history:
          description: The latest leaderships of this election by any candidate, oldest first.
          type: array
          items: { $ref: "#/components/schemas/Leadership" }
        leaderChanges:
          description: The ends of those leaderships by term, with the verdicts of `quorate history` (docs/reference/churn.md).
          type: array
          items: { $ref: "#/components/schemas/LeaderChange" }
        now: { $ref: "#/components/schemas/Time", description: The time on this candidate's clock. }
        candidates: { $ref: "#/components/schemas/Candidates" }
        absentRevisions: { $ref: "#/components/schemas/AbsentRevisions" }

    SetStatus:
      description: The summary of a process with several elections, if the request names none.
      type: object
      required: [identity, ttlMs, quorum, voters, elections, candidates]
      properties:
        identity: { type: string }
        namespace: { type: string, description: In Kubernetes. }
        node: { type: string, description: In Kubernetes. }
        ttlMs: { $ref: "#/components/schemas/Milliseconds" }
        quorum: { type: integer }
        voters: { type: integer }
        voter:
          type: array
          items:
            description: The fields are those of `Voter`.
            type: object
            required: [name, reachable, standing, error]
            properties:
              name: { type: string }
              reachable: { type: boolean }
              standing: { type: [string, "null"], enum: [member, joining, null] }
              error: { type: [string, "null"] }
        voterChange: { $ref: "#/components/schemas/VoterChange" }
        elections:
          type: array
          items:
            description: The fields are those of `Status`.
            type: object
            required: [election, role, phase, term, since, validityRemainingMs, leader]
            properties:
              election: { type: string }
              role: { $ref: "#/components/schemas/Role" }
              phase: { $ref: "#/components/schemas/Phase" }
              term: { type: [integer, "null"], format: int64 }
              since: { $ref: "#/components/schemas/Time" }
              validityRemainingMs: { $ref: "#/components/schemas/Milliseconds" }
              leader: { $ref: "#/components/schemas/Leader" }
              leaderUnknown: { type: boolean }
              leaderId: { type: string }
              notRenewedMs: { $ref: "#/components/schemas/Milliseconds" }
              reserved: { type: boolean, description: "Present and true if the name is held on the former server of a voter's address." }
              work: { $ref: "#/components/schemas/Work" }
              slot: { $ref: "#/components/schemas/Slot" }
              condition: { $ref: "#/components/schemas/Condition" }
              doubt: { $ref: "#/components/schemas/Doubt" }
              doubtKind: { $ref: "#/components/schemas/DoubtKind" }
              workProblem: { $ref: "#/components/schemas/WorkProblem" }
              workProblemKind: { $ref: "#/components/schemas/WorkProblemKind" }
              failures: { $ref: "#/components/schemas/Failures" }
              backsOff: { type: boolean, description: "Present and true if `phase` is `resigned` because the work has failed or ended here." }
              pause: { $ref: "#/components/schemas/Pause", description: Absent unless the election is paused. }
        locks:
          description: Only in an agent. It gives no names, because this route needs no login.
          type: object
          required: [held, waiting]
          properties:
            held: { type: integer, description: How many locks the agent holds for its clients. }
            waiting: { type: integer, description: How many requests wait for a lock. }
        findings: { type: array, items: { $ref: "#/components/schemas/Finding" }, description: Faults come first. }
        overview: { $ref: "#/components/schemas/Overview" }
        candidates: { $ref: "#/components/schemas/Candidates" }
        absentRevisions: { $ref: "#/components/schemas/AbsentRevisions" }

    Candidates:
      description: Read from the voters at least every 10 s. A candidate that crashed is listed for up to 30 s.
      type: array
      items:
        type: object
        required: [identity, address, priority, unable]
        properties:
          id: { type: string, description: Tells candidates with the same name apart. }
          isOwn: { type: boolean, description: True for the candidate that responds. }
          silentMs:
            $ref: "#/components/schemas/Milliseconds"
            description: How old its entry was when it was read. Present only if the next one was overdue, as after a crash.
          identity: { type: string }
          address: { type: [string, "null"] }
          priority: { type: integer, minimum: 0 }
          unable: { type: [string, "null"], description: Why it cannot lead. }
          standbyExitCode:
            type: integer
            description: Under `--promote`, the exit code of a command that has failed in the last two minutes while the candidate stood by.
          slot: { type: integer, minimum: 0, description: The slot of `--limit` that it holds. Only in the status of one slot. }
          revision: { $ref: "#/components/schemas/Revision" }

    AbsentRevisions:
      description: The revisions that have failed a trial, and have no candidate now. Absent if there are none.
      type: array
      items: { $ref: "#/components/schemas/Revision" }

    Revision:
      description: Only with trials (docs/kubernetes/rollouts.md).
      type: object
      required: [name, standing, attempts]
      properties:
        name: { type: string }
        standing: { enum: [pending, trial, proven, failed, untried] }
        attempts: { type: integer, description: How often it has been tried. }
        cause:
          description: Why its last trial failed. Absent if that is not known.
          type: object
          required: [kind]
          properties:
            kind: { enum: [exit, postStartHook, startupProbe, livenessProbe, healthCheck, timeout, other] }
            code: { type: integer, description: "With `exit`: the exit code of the command." }
            seconds: { type: integer, description: "With `timeout`: the time that the work had to get ready." }
        retry: { type: string, description: The command that tries a failed revision again. }

    Work:
      description: The state of the leader's work. Absent if the leader has no command, or publishes no state.
      enum: [stopped, starting, ready, unready, stopping, failed]

    Slot:
      description: The election's number among the slots. Only under `exec --limit`.
      type: integer

    Condition:
      description: Whether there is a leader. `vacant` is an outage. `free` is a slot of `exec --limit` that nobody holds while another slot is held.
      enum: [led, unknown, vacant, paused, free]

    Doubt:
      description: Why the leadership may be ending, as words that follow the leader's name. Absent if there is no doubt.
      type: string

    DoubtKind:
      description: The kind of `doubt`, for programs. Later versions may add kinds.
      type: string
      examples: [notRenewed, mayStillLead, cannotRenew, jeopardy, steppingDown, notStopped]

    WorkProblemKind:
      description: The kind of `workProblem`, for programs. Later versions may add kinds.
      type: string
      examples: [notReady, notStopped]

    WorkProblem:
      description: A message for people if the leader's work is not ready, or has not stopped 30 s after it was asked to.
      type: string

    Overview:
      description: The top of the status page, as messages for people.
      type: object
      required: [headline, isFault]
      properties:
        headline: { type: string }
        isFault: { type: boolean, description: Whether the headline reports something to repair. }
        problem: { type: string }

    Finding:
      description: What some of the elections have in common. `quorate status` reports the same.
      type: object
      required: [kind, isFault, count, title, details]
      properties:
        kind: { enum: [vacant, unknown, inDoubt, doesNotStop, fails, keepsExiting, notReady, interrupted, paused, free] }
        isFault: { type: boolean, description: "False for `interrupted` (failures that are over), `paused` and `free`." }
        count: { type: integer, minimum: 1, description: To how many elections it applies. }
        title: { type: string, description: The kind and the count in words. }
        details: { type: array, items: { type: string }, description: "Sentences that name elections with their reasons, and any advice." }

    Failures:
      description: >-
        The leaderships of the last five minutes whose work failed, or else two or more whose command exited with 0. An older
        failure counts while nobody has led since. Absent if there are none.
      type: object
      required: [count, identities, last, reason, isOngoing]
      properties:
        count: { type: integer, minimum: 1, description: "A lower bound, because the history is short." }
        identities: { type: array, items: { type: string }, description: The names of their leaders. }
        last: { $ref: "#/components/schemas/Leadership" }
        reason: { type: string, description: "Why `last` ended, as a message for people." }
        isOngoing: { type: boolean, description: "True if the work should run, and has not run well since." }

    Voter:
      type: object
      required: [name, reachable, standing, holdsUs, holdsLeader, roundTripMs, clockOffsetMs, version, foreignKey, error]
      properties:
        name: { type: string }
        reachable: { type: boolean }
        standing:
          description: "`joining` after it lost its data; null if it has never responded."
          type: [string, "null"]
          enum: [member, joining, null]
        holdsUs: { type: boolean, description: It counts towards this candidate's lease. }
        holdsLeader: { type: boolean, description: It holds the known leader's lease. }
        roundTripMs: { type: [number, "null"] }
        clockOffsetMs: { type: [number, "null"], description: Its wall clock minus that of this host. }
        version: { type: [string, "null"], description: Of the server. }
        node: { type: string, description: "The node on which it was last seen, if it is a bundled voter." }
        foreignKey:
          description: Another client's lock in the place of the lease key (docs/libraries/migrating.md#share-a-lock-with-redlock-clients).
          type: [object, "null"]
          required: [ttlMs]
          properties:
            ttlMs: { type: [integer, "null"], description: Null if it never expires. }
        reserved: { type: boolean, description: "Present and true if the name is held on the former server of this voter's address." }
        error: { type: [string, "null"], description: Why it does not respond. }

    Transition:
      type: object
      required: [at, event, term, reason]
      properties:
        at: { $ref: "#/components/schemas/Time" }
        event:
          type: string
          enum: [elected, jeopardy, safe, lost, released, leader-changed, quorum, no-quorum, inert, halted, epoch-reset]
        term: { type: [integer, "null"], format: int64 }
        reason: { type: [string, "null"] }
        leader: { type: string, description: "With `leader-changed`: the identity of the new leader." }

    VoterChange:
      description: Only with `formerVoters`. Retired voters are left out of the other fields.
      type: object
      required: [stage, from, to]
      properties:
        stage:
          description: "Who decides: the former voters, a majority of each list, or the new voters."
          enum: [prepared, joint, finished]
        from: { type: array, items: { type: string } }
        to: { type: array, items: { type: string } }

    Pause:
      description: Null unless the election is paused.
      type: [object, "null"]
      required: [by, reason, since, until]
      properties:
        by: { type: string }
        reason: { type: [string, "null"] }
        since: { $ref: "#/components/schemas/Time" }
        until: { $ref: "#/components/schemas/Time" }

    Leadership:
      type: object
      required: [election, identity, cluster, term, from, to, ended, by, nobodyLedMs]
      properties:
        election: { type: string }
        identity: { type: string }
        cluster: { type: [string, "null"] }
        term: { $ref: "#/components/schemas/Term" }
        from: { $ref: "#/components/schemas/Time" }
        to: { type: [string, "null"], format: date-time, description: "Null while it leads, or if it is not known when it crashed." }
        endedBefore: { $ref: "#/components/schemas/Time", description: "If it is not known when it crashed: when the next one began." }
        ended: { type: [string, "null"], description: How it ended (docs/operate/pause-and-switchover.md). }
        by: { type: [string, "null"], description: "Who asked for the end: a person, or the candidate on trial." }
        nobodyLedMs: { type: [number, "null"], description: How long nobody had led before it. }
        exitCode: { type: integer, description: "The exit code of the command of `exec`, if that ended by itself." }
        cutOff: { type: string, description: "How `exec` cut work off: `stopped`, `killed` or `children`; or `container killed` (docs/reference/commands.md)." }
        revision: { type: string, description: "The revision of the leader's pod." }
        job: { type: string, description: "The name of the leader's Job, if a CronJob has scheduled that." }
        rollout: { type: boolean, description: "Whether a rollout stopped the leader's pod, once that is known (docs/reference/churn.md)." }
        afterRelease: { type: boolean, description: "True if the previous leader is known to have released its lease." }
        expiredTerm: { $ref: "#/components/schemas/Term", description: "The previous leader's term, if its lease expired." }
        address: { type: string, description: "The leader's `advertise` address." }
        started: { type: string, format: date-time, description: "When Quorate started in the leader's process, or when an agent's client asked for the lease, in microseconds. It tells the processes of one host or pod apart." }
        failure: { type: string, description: "Which health check, probe or hook failed, as a message for people." }
        cause: { $ref: "#/components/schemas/Cause" }
        explanation: { type: string, description: "The cause as a sentence for people, as in `quorate history`. The wording may change." }

    Cause:
      description: What caused the end of a leadership (docs/reference/churn.md). Absent while it lasts. Later versions may add kinds.
      type: object
      required: [kind]
      properties:
        kind:
          type: string
          examples: [voters, stall, clock, lapsed, clientLate, clientSilent, containerKilled, killed, stuck, work, unready, error, shutdown, interrupted, heldTooLong, operator, statusFile, exited, resigned, switchover, pause, failback, balance, trial, completed, unknown]
        silent: { type: array, items: { type: string }, description: "For `voters`: those that did not answer in time." }
        failing: { type: array, items: { type: string }, description: "For `voters`: those that answered with errors." }
        denying: { type: array, items: { type: string }, description: "For `voters`: those that did not have the lease." }
        ms: { $ref: "#/components/schemas/Milliseconds", description: "For `stall`: how long it lasted at least." }
        failure:
          description: "For `work`: how it failed."
          type: object
          required: [kind]
          properties:
            kind: { type: string, examples: [exit, healthCheck, promotion, postStartHook, startupProbe, livenessProbe, notStarted, heldTooLong, noHeartbeat, other] }
            code: { type: integer, description: "For `exit`: the command's exit code." }
            ms: { $ref: "#/components/schemas/Milliseconds", description: "For `noHeartbeat`: the heartbeat timeout." }
            detail:
              description: "For `healthCheck` and `promotion`, if it is known."
              type: object
              required: [kind]
              properties:
                kind: { type: string, examples: [exit, httpStatus, refused, timeout] }
                code: { type: integer, description: The exit code or the HTTP status. }

    LeaderChange:
      type: object
      required: [term, at, cause, churn]
      properties:
        term: { $ref: "#/components/schemas/Term", description: "The term that ended. `history` lacks it if its leader crashed at once." }
        at: { $ref: "#/components/schemas/Time", description: "When it ended, or else when the next one began." }
        cause:
          description: The kind of change. A clean stop is a `rollout`, a `disruption` or `undecided` in a pod, and a `restart` or `restartLoop` on a host.
          enum: [fault, switchover, disruption, restartLoop, restart, rollout, undecided, planned]
        churn: { type: boolean, description: Whether the change counts as churn. }

    Event:
      type: object
      required: [event, id, data]
      properties:
        event: { type: string, enum: [elected, jeopardy, safe, lost, released, leader-changed] }
        id: { type: string }
        data:
          type: object
          required: [term, validityRemainingMs, reason, leader]
          properties:
            election: { type: string, description: With several elections. }
            term: { type: [integer, "null"], format: int64 }
            validityRemainingMs: { $ref: "#/components/schemas/Milliseconds" }
            reason: { type: [string, "null"] }
            leader: { $ref: "#/components/schemas/Leader" }
