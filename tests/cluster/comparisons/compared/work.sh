# The work of the compared workloads, for bash. It reports to the sink and sleeps without starting a process.
#
# RELEASE names the release. START is how it starts: well, no-proxy, slowly, crash or never. With SERVER it listens on that port
# once it has started, for its probes. If /settings/breaks exists, the release that it names and all later ones crash at their start.
# shellcheck shell=bash
exec 3<>"/dev/tcp/$SINK/6379"
report() {
    echo "PUBLISH $APP \"$1 $HOSTNAME $RELEASE ${QUORATE_ELECTION:-none} ${QUORATE_TERM:-0}\"" >&3
    read -r -u 3
}
# The sink sends nothing by itself.
rest() { read -r -u 3 -t "$1"; }

if [ "${1-}" = drain ]; then
    report drains
    rest 2
    report drained
    exit 0
fi

is_stopped=
trap 'is_stopped=yes' TERM
report starts
if [ -e /settings/breaks ] && ((RELEASE >= $(</settings/breaks))); then START=crash; fi
case $START in
    crash) echo 'this release is broken' && exit 3 ;;
    slowly) ready_at=15 ;;
    never) ready_at=86400 ;;
    well | no-proxy) ready_at=0 ;;
esac
while [ -z "$is_stopped" ] && ((SECONDS < ready_at)); do rest 0.1; done
if [ -z "$is_stopped" ] && [ -n "${SERVER-}" ]; then
    redis-server --port "$SERVER" --protected-mode no --save '' --dir /tmp --hz 1 >/dev/null &
fi
while [ -z "$is_stopped" ]; do
    report works
    rest 0.1
done
report stops
exit 143
