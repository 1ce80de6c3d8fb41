#!/bin/sh
# Runs the edge: renders the servers into $DATA/backends.cfg (0600) and execs HAProxy.
#
# Environment: INSTANCE ADDRESS DATA SECRETS FILES TLS (docs/reference/configuration.md), RUN_AS (HAProxy's user after it
# has bound its ports), HAPROXY (haproxy), IDENTITY PGPOOL REDIS_SET1 SENTINELS VAULT and optionally VIDEOAPP
# and ZITADEL_LOGIN, the server of ZITADEL's login page (name=address ... each), or instead of IDENTITY
# IDENTITY_NODES (one name for all nodes, whose number may change), IDENTITY_SLICES (the path and selector of their
# EndpointSlices in Kubernetes' API), IDENTITY_ACCOUNT (the folder of the token that may watch those),
# IDENTITY_PORT (8080), EDGE_TLS_PORT (443), EDGE_VAULT_PORT (8200), EDGE_POSTGRESQL_PORT (5432), EDGE_REDIS_PORT (6379),
# EDGE_METRICS_PORT (8404), EDGE_RESOLVE (false; true if addresses are names that may change), EDGE_HEALTH_CHECKS (true;
# false is a deliberate weakness: dead servers keep getting requests), PGPOOL_CHILDREN (40, as PgPool's) and
# EDGE_IDENTITY_REQUESTS (8; the most requests that this edge gives to one identity node at a time).
set -eu

# servers LIST PORT OPTIONS: one line per server.
servers() {
  for entry in $1; do
    echo "  server ${entry%%=*} ${entry#*=}:$2 $3$RESOLVE"
  done
}

identity() {
  # No shutdown-sessions: a node is also unready (412) while the database fails over, and its current requests may still
  # succeed. A new connection for every request: a node that shuts down refuses it, and HAProxy tries the next one, but
  # a POST on a kept connection would be lost when the node closes it.
  cat <<CFG
backend identity
  mode http
  option http-server-close
  # If told that the connection ends, ZITADEL does not read the rest of a body that it refuses. Its kernel then resets
  # the connection, and the refusal can be lost.
  option http-pretend-keepalive
  balance roundrobin
  retry-on conn-failure empty-response
  option httpchk GET /debug/ready
  http-check expect status 200
  # A slow client waits here, and not in one of a node's few places. A request that is too large for the buffer needs a
  # place before it is complete, so only some of those are admitted at a time.
  option http-buffer-request
  stick-table type integer size 1 store conn_cur
  http-request track-sc0 int(1) if { req.len gt 14000 }
  http-request deny deny_status 429 if { sc0_conn_cur gt $(((EDGE_IDENTITY_REQUESTS + 3) / 4)) }
  ${CHECK:+http-request lua.await_node}
  http-request lua.hold unless { path_beg /debug/ }
  # Further requests queue here, in the order that follow.lua gives them.
  default-server maxconn $EDGE_IDENTITY_REQUESTS
  timeout queue 10s
  option abortonclose
CFG
  # Without checks, the edge ignores dead servers completely: a refused connection gets no second server either.
  [ -n "$CHECK" ] || printf '  retries 0\n  no option redispatch\n'
  options="${SECURED:+$SECURED verifyhost identity }$CHECK"
  if [ -n "${IDENTITY_NODES:-}" ]; then
    # With `libc`, all ten would start with the same node.
    # shellcheck disable=SC2086  # one word per address
    set -- $KNOWN
    for number in 1 2 3 4 5 6 7 8 9 10; do
      echo "  server identity-$number $IDENTITY_NODES:${IDENTITY_PORT:-8080} $options$(by_dns "${1:-}")"
      [ $# = 0 ] || shift
    done
  else
    servers "$IDENTITY" "${IDENTITY_PORT:-8080}" "$options"
  fi
}

# A local socket of Kubernetes' API, on which nodes.lua watches identity's pods.
pods() {
  [ -z "${IDENTITY_SLICES-}" ] || kept api "kubernetes=$KUBERNETES_SERVICE_HOST" "${KUBERNETES_SERVICE_PORT:-443}" \
    "ssl verify required ca-file $IDENTITY_ACCOUNT/ca.crt verifyhost kubernetes.default.svc"
}

# Safe requests are retried at the other instance; the sender must repeat an interrupted chunk.
videoapp() {
  [ -n "${VIDEOAPP-}" ] || return 0
  cat <<CFG
backend videoapp
  mode http
  balance roundrobin
  retry-on conn-failure empty-response
  option httpchk GET /status
  http-check expect status 200
CFG
  servers "$VIDEOAPP" 8082 "$CHECK${CHECK:+ inter 500ms}"
}

login() {
  [ -n "${ZITADEL_LOGIN-}" ] || return 0
  cat <<CFG
backend login
  mode http
  # Node.js closes a kept connection after 5 s, and a POST that is sent just then would be lost.
  option http-server-close
  retry-on conn-failure empty-response
  option httpchk GET /ui/v2/login/healthy
  http-check expect status 200
CFG
  # In a cluster, the only entry is a Service. A check would cost CPU, and take all pods out if it met a dead one.
  servers "$ZITADEL_LOGIN" 3000 "$([ -n "$RESOLVE" ] || echo "$CHECK")"
}

# Only the active node answers 200; a standby answers 429, a sealed node 503. No shutdown-sessions: an edge that starts
# treats every node as active until its first check, and would interrupt a write that a standby forwards. Requests to a
# silent node, such as a frozen leader, time out after 5 s instead.
vault() {
  # TLS 1.2 resumes a session without a new key exchange, which halves the cost of a connection.
  secured="$TRUSTING verifyhost vault.blinkchamber.test ssl-max-ver TLSv1.2"
  cat <<CFG
backend vault
  mode http
  timeout server 5s
  # On a busy machine, handshakes that are given up and repeated keep it busy. So clients share kept connections, and a
  # new one gets time for its handshake.
  http-reuse always
  timeout connect 3s
  retry-on conn-failure empty-response
CFG
  for node in $VAULT; do
    servers "$node" 8200 "$secured${CHECK:+ track vault-check-${node%%=*}/health}"
  done
  [ -z "$CHECK" ] || for node in $VAULT; do
    vault_check "${node%%=*}" "${node#*=}" "$secured"
  done
}

# vault_check NAME ADDRESS OPTIONS: HAProxy opens a new connection for every check, and on a busy machine a TLS handshake
# can take long enough to detach a working leader. So the check goes to a local socket, and from there over a kept
# connection. Two failures are enough: Raft replaces a leader that is silent for 3 s.
vault_check() {
  cat <<CFG
backend vault-check-$1
  mode http
  timeout check 1500ms
  option httpchk GET /v1/sys/health HTTP/1.1
  http-check send hdr Host vault.blinkchamber.test
  http-check expect status 200
  server health unix@$1.sock check fall 2
listen vault-kept-$1
  mode http
  no log
  bind unix@$1.sock mode 666
  retries 0
  timeout server 1500ms
  http-reuse always
  # An edge that knows the leader and has no requests for Vault leaves the standbys alone.
  http-request return status 429 if { be_sess_rate(vault) eq 0 } { nbsrv(vault) gt 0 } !{ srv_is_up(vault-check-$1/health) }
CFG
  servers "$1=$2" 8200 "$3"
}

# PgPool itself answers an SSLRequest (S, N or, if it is full, E), so the check proves that PgPool works, whatever its
# servers do. It is rarer than other checks, because each occupies one of PgPool's few processes for a moment. A PgPool
# that is down refuses immediately, and returns as soon as there is a new primary. One whose processes are all busy
# answers late, and must not lose its sessions for that.
pgpool() {
  # Clients keep their sessions, and after a failover most of them may have chosen the same edge. So each edge may use all
  # of a PgPool's processes but those for checks and direct clients. More clients from both edges wait at PgPool.
  share=$((${PGPOOL_CHILDREN:-40} - 5))
  # With TLS, an SSLRequest would make PgPool begin a handshake and log its failure. It declines a GSSENCRequest.
  if [ -z "$SECURED" ]; then request=04d2162f; else request=04d21630; fi
  cat <<CFG
backend pgpool
  mode tcp
  balance leastconn
  timeout server 1h
  timeout check 3s
  # PgPool restarts when the primary changes. New connections wait for it: HAProxy retries every 200 ms, each time
  # at the other PgPool, for up to 5 s. A client that stayed with one PgPool would be cut when that is marked down.
  timeout connect 200ms
  retries 25
  option redispatch 1
  option allbackups
  # Further clients wait here, where giving up costs nothing. PgPool would log in even for a client that has left.
  timeout queue 5s
  option abortonclose
  option tcp-check
  tcp-check connect
  tcp-check send-binary 00000008$request
  tcp-check expect rstring ^[SNE]
CFG
  # Each PgPool is listed twice, and by default HAProxy gives an address from the DNS to only one server.
  [ -z "$RESOLVE" ] || echo '  default-server resolve-opts allow-dup-ip'
  share="maxconn $((share > 1 ? share : 1))" cut='on-marked-down shutdown-sessions'
  # If HAProxy 3.0 cuts the sessions of a server that is down, it never answers clients that wait for their next retry.
  # There, keepalives find a PgPool that is unreachable, and only clients' own timeouts find one that is frozen.
  case $("${HAPROXY:-haproxy}" -v) in *"version 3."*)
    cut='tcp-ut 4s'
    printf '  %s\n' 'option srvtcpka' 'srvtcpka-idle 2s' 'srvtcpka-intvl 1s' 'srvtcpka-cnt 3'
    ;;
  esac
  # HAProxy pauses between retries only while at most one server is up, and checks need a second to notice. So ten failed
  # connections in a row mark a PgPool down at once. That may cut the last of them, so the last PgPool is left to checks.
  # Whenever a PgPool is marked down, the clients that connect to it at that very moment are cut too.
  noticed='observe layer4 error-limit 10 on-error mark-down'
  for entry in $PGPOOL; do
    [ "$entry" != "${PGPOOL##* }" ] || noticed=''
    servers "$entry" 5432 "$share $CHECK ${CHECK:+downinter 100ms $cut $noticed}"
  done
  # If both are down, clients wait for these: the same two PgPools, without checks. follow.lua withdraws a silent one.
  [ -z "$CHECK" ] || for entry in $PGPOOL; do
    echo "  server ${entry%%=*}-again ${entry#*=}:5432 backup $share$RESOLVE"
  done
}

# kept PREFIX LIST PORT OPTIONS: a local socket for each server, so that Lua needs neither DNS nor TLS.
kept() {
  for server in $2; do
    cat <<CFG
listen $1-${server%%=*}
  mode tcp
  no log
  bind unix@$1-${server%%=*}.sock mode 666
  retries 0
  timeout server-fin 1s
CFG
    servers "$server" "$3" "$4"
  done
}

# candidate NAME ADDRESS: the server itself, as long as it says that it is a master. It is tried only once, because HAProxy
# 3.0 never answers a client that waits for a retry while the server is marked down.
candidate() {
  cat <<CFG
backend redis-${SECURED:+own-}$1
  mode tcp
  retries 0
  timeout server 1h
  option tcp-check
  tcp-check connect default
  tcp-check send "AUTH $PASSWORD\r\n"
  tcp-check expect string +OK
  tcp-check send "INFO replication\r\n"
  tcp-check expect min-recv 0 string role:master
CFG
  servers "$1=$2" 6379 "check ${SECURED:+$SECURED verifyhost redis} inter 500ms on-marked-down shutdown-sessions"
  # Clients' traffic is forwarded unchanged.
  [ -z "$SECURED" ] || cat <<CFG
backend redis-$1
  mode tcp
  retries 0
  timeout server 1h
  server $1 $2:6379 track redis-own-$1/$1 on-marked-down shutdown-sessions$RESOLVE
CFG
}

# redis-master follows the majority of the Sentinels, not only the servers' own role: a master that was frozen or cut
# off claims to be master until it is demoted, and a write sent there would be lost. Two of three Sentinels name one
# server, so two servers never get writes at once. The server's own role counts too, until the Sentinels have noticed a
# failure. At the edge's start, connections wait up to half a second for the Sentinels' first answers.
redis() {
  cat <<CFG
frontend redis-master
  mode tcp
  bind "$ADDRESS:${EDGE_REDIS_PORT:-6379}"
  timeout client 1h
  tcp-request inspect-delay 1s
  tcp-request content lua.find_redis_master
CFG
  for server in $REDIS_SET1; do
    echo "  use_backend redis-${server%%=*} if { var(txn.redis_master) -m str ${server#*=} }"
  done
  kept votes "$SENTINELS" 26379 "${SECURED:+$SECURED verifyhost sentinel}"
  for server in $REDIS_SET1; do
    candidate "${server%%=*}" "${server#*=}"
  done
}

# by_dns FIRST: options of a server whose name may change its address, and the source of the first one (`libc`, an
# address, or nothing: it has none until the DNS answers); empty if addresses never change.
by_dns() {
  [ "${EDGE_RESOLVE:-false}" = false ] || echo " resolvers dns resolve-prefer ipv4 init-addr ${1:+$1,}none"
}

resolvers() {
  [ -z "$RESOLVE" ] || cat <<CFG
resolvers dns
  parse-resolv-conf
  hold valid 1s
  timeout resolve 2s
CFG
}

# A node that has just restarted reaches the cluster's DNS only after a few seconds. An edge that started meanwhile would
# count as ready and refuse every client. The name used here exists in every cluster.
wait_for_dns() {
  deadline=$(($(date +%s) + 30))
  until timeout 2 getent ahostsv4 kubernetes.default >/dev/null || [ "$(date +%s)" -ge "$deadline" ]; do
    sleep 0.2
  done
}

# Network policies drop a new pod's packets until they know its address, which takes a few seconds. An edge that started
# meanwhile would count as ready and answer 503. A refusal also ends the wait, because identity needs an edge to start.
wait_for_network() {
  deadline=$(($(date +%s) + 10))
  while [ -n "$KNOWN" ] && [ "$(date +%s)" -lt "$deadline" ]; do
    for node in $KNOWN; do
      status=0
      curl -s --noproxy '*' --connect-timeout 0.3 --max-time 1 -o /dev/null \
        "http://$node:${IDENTITY_PORT:-8080}/debug/healthz" || status=$?
      [ "$status" = 28 ] || return 0 # 28 is a timeout
    done
  done
}

run_as() {
  if [ "$(id -u)" = 0 ] && [ "${RUN_AS:-root}" != root ]; then
    printf '  user %s\n  group %s\n' "$RUN_AS" "$(id -gn "$RUN_AS")"
  fi
}

umask 077
mkdir -p "$DATA"
PASSWORD=$(cat "$SECRETS/redis-password")
CHECK=check
# Without a client certificate, which no server asks for, HAProxy would keep the CA that it read at start. This one is
# never renewed, because HAProxy 2.6 crashes when a server's CA changes after its certificate.
TRUSTING="ssl verify required ca-file $TLS/ca.crt crt $DATA/shown.pem"
SECURED=${TRUSTED_CA:+$TRUSTING}
[ "${EDGE_HEALTH_CHECKS:-true}" = true ] || CHECK=
KNOWN=''
if [ "${EDGE_RESOLVE:-false}" != false ]; then
  [ -z "${KUBERNETES_SERVICE_HOST-}" ] || wait_for_dns
  # HAProxy accepts requests before it has resolved any name, and would answer 503 until then. So resolve the name first,
  # for at most 2 s: without a DNS it would take ten.
  KNOWN=$(timeout 2 getent ahostsv4 "${IDENTITY_NODES:-localhost}" | sed -n 's/ *STREAM.*//p' | sort -u | tr '\n' ' ') || true
  [ -z "${KUBERNETES_SERVICE_HOST-}" ] || wait_for_network
fi
RESOLVE=$(by_dns "${KNOWN:+libc}")

export ADDRESS EDGE_TLS_PORT="${EDGE_TLS_PORT:-443}" EDGE_POSTGRESQL_PORT="${EDGE_POSTGRESQL_PORT:-5432}"
EDGE_IDENTITY_REQUESTS=${EDGE_IDENTITY_REQUESTS:-8}
export EDGE_VAULT_PORT="${EDGE_VAULT_PORT:-8200}" EDGE_METRICS_PORT="${EDGE_METRICS_PORT:-8404}" EDGE_PEM="$DATA/tls.pem"
[ -n "${KUBERNETES_SERVICE_HOST-}" ] || unset IDENTITY_SLICES
export IDENTITY_ACCOUNT="${IDENTITY_ACCOUNT:-/var/run/secrets/kubernetes.io/serviceaccount}"
cat "$TLS/tls.crt" "$TLS/tls.key" >"$EDGE_PEM"
cp "$EDGE_PEM" "$DATA/shown.pem"
cd "$DATA" # a socket's whole path may be too long
{
  printf 'global\n  stats socket unix@admin.sock mode 600 level admin\n'
  [ -z "$CHECK" ] || echo "  lua-load \"$FILES/nodes.lua\""
  run_as
  resolvers
  identity
  pods
  videoapp
  login
  vault
  pgpool
  kept holds "$PGPOOL" 9181 ''
  redis
} >"$DATA/backends.cfg"
[ -n "${VIDEOAPP-}" ] || unset VIDEOAPP
[ -n "${ZITADEL_LOGIN-}" ] || unset ZITADEL_LOGIN
echo "start.sh: $INSTANCE on $ADDRESS, active checks ${EDGE_HEALTH_CHECKS:-true}"
"$FILES/on-renewal.sh" "$FILES/renew.sh" &
exec "${HAPROXY:-haproxy}" -db -f "$FILES/haproxy.cfg" -f "$DATA/backends.cfg"
