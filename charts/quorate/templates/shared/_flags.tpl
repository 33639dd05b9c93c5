{{/* The variable of each flag of the configuration. Written by `make pages`: change the flag, not this. */}}
{{- define "quorate.flagVariables" -}}
--election: QUORATE_ELECTION
--election-file: QUORATE_ELECTION_FILE
--priority: QUORATE_PRIORITY
--voter: QUORATE_VOTERS
--former-voter: QUORATE_FORMER_VOTERS
--allow-single-voter: QUORATE_ALLOW_SINGLE_VOTER
--trust-servers: QUORATE_TRUST_SERVERS
--key-prefix: QUORATE_KEY_PREFIX
--identity: QUORATE_IDENTITY
--cluster: QUORATE_CLUSTER
--advertise: QUORATE_ADVERTISE
--username: QUORATE_AUTH_USERNAME
--password-file: QUORATE_AUTH_PASSWORD_FILE
--password-env: QUORATE_AUTH_PASSWORD_ENV
--sentinel-username: QUORATE_AUTH_SENTINEL_USERNAME
--sentinel-password-file: QUORATE_AUTH_SENTINEL_PASSWORD_FILE
--sentinel-password-env: QUORATE_AUTH_SENTINEL_PASSWORD_ENV
--ca-file: QUORATE_TLS_CA_FILE
--cert-file: QUORATE_TLS_CERT_FILE
--key-file: QUORATE_TLS_KEY_FILE
--preset: QUORATE_TIMING_PRESET
--ttl: QUORATE_TIMING_TTL
--readiness: QUORATE_READINESS
--watchdog: QUORATE_WATCHDOG
--status-file: QUORATE_STATUS_FILE
--listen: QUORATE_HTTP_LISTEN
--socket: QUORATE_SOCKET
--socket-mode: QUORATE_SOCKET_MODE
--log-format: QUORATE_LOG_FORMAT
--log-level: QUORATE_LOG_LEVEL
--config: QUORATE_CONFIG
{{- end -}}

{{/* The first version with each flag of `exec` that 0.1.0 lacks. Written by `make pages`: change the flag, not this. */}}
{{- define "quorate.flagVersions" -}}
--once: 0.3.0
--on-failure: 0.2.0
--state-dir: 0.2.0
--crash-release: 0.7.0
--children-timeout: 0.3.0
--health-probe: 0.3.0
--startup-probe: 0.2.0
--liveness-probe: 0.2.0
--readiness-probe: 0.2.0
--other-container-probe: 0.2.0
--post-start: 0.2.0
--pre-stop: 0.2.0
--probe-host: 0.2.0
--revision: 0.2.0
--workload: 0.2.0
--min-ready: 0.2.0
--trials: 0.3.0
--trial-timeout: 0.2.0
--unready-timeout: 0.2.0
--termination-log: 0.3.0
{{- end -}}
