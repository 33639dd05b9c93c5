#!/bin/sh
# unshare(1), with a user namespace if the caller needs one to make other namespaces. Root gets none, because there it could not enter
# another user's home, where a checkout is under sudo.
unshare --uts true 2>/dev/null || set -- --map-root-user "$@"
exec unshare "$@"
