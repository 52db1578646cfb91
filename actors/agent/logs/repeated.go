package logs

import (
	"fmt"
	"time"

	"github.com/actor-consul/consul/actors/lib/util/throttle"
)

// repeated are the lines that raft writes again and again, some several times a second,
// while it cannot reach a server, there is no quorum, or its disk is full. The value is the name of the
// argument that identifies the server, if there is one.
var repeated = map[string]string{
	"failed to heartbeat to":                                   "peer",
	"failed to appendEntries to":                               "peer",
	"unable to get address for server, using fallback address": "id",

	"Election timeout reached, restarting election":          "",
	"entering candidate state":                               "",
	"pre-vote campaign failed, waiting for election timeout": "",
	"failed to make requestVote RPC":                         "target",
	"rejecting pre-vote request since we have a leader":      "from",

	"failed to append to logs": "",
}

// repeatEvery is the shortest time between two such lines about one server.
const repeatEvery = time.Minute

// repeatedLines rate-limits these lines, for each server on its own: a server may be away
// for days, and the other lines have to be found in the log all the same.
func repeatedLines() *throttle.Shared[string] {
	return throttle.Share(throttle.Lines[string]{Every: repeatEvery, Max: 1024})
}

// suppressed reports whether a line only repeats what was logged less than a minute ago.
func (h *hclogger) suppressed(msg string, args []any) bool {
	arg, ok := repeated[msg]
	if !ok {
		return false
	}
	server, _ := argument(args, arg)
	_, ok = h.repeated.Allow(fmt.Sprint(msg, server))
	return !ok
}
