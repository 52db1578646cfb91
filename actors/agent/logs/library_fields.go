package logs

import (
	"fmt"
	"strings"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
)

// raftRoles maps Raft's lines about a change of role to the new role, and to the key of the argument that describes this server.
var raftRoles = map[string]struct{ role, key string }{
	"entering follower state":  {"Follower", "follower"},
	"entering candidate state": {"Candidate", "node"},
	"entering leader state":    {"Leader", "leader"},
}

// raftFields returns the shared fields for a line of Raft, including the values that electionLine moves into the text.
func raftFields(msg string, args []any) (fields []zap.Field) {
	if term, ok := typedArgument[uint64](args, "term"); ok {
		fields = append(fields, logfield.Term(term))
	}
	if tally, ok := typedArgument[int](args, "tally"); ok {
		fields = append(fields, logfield.Tally(tally))
	}
	if change, ok := raftRoles[msg]; ok {
		self, _ := argument(args, change.key)
		var address string
		_, _ = fmt.Sscanf(fmt.Sprint(self), "Node at %s", &address) // otherwise the line has no address
		return append(fields, logfield.Address(address), logfield.Status(strings.ToLower(change.role)))
	}
	server := firstServer(args)
	return append(fields, logfield.NodeID(string(server.ID)), logfield.Address(string(server.Address)))
}

// firstServer returns the server that a line of Raft is about. A line that names two servers names that one first.
func firstServer(args []any) (server raft.Server) {
	for i := len(args) - 1; i > 0; i-- {
		switch v := args[i].(type) {
		case raft.Server:
			server = v
		case raft.ServerID:
			server.ID = v
		case raft.ServerAddress:
			server.Address = v
		}
	}
	return server
}

func typedArgument[T uint64 | int](args []any, key string) (T, bool) {
	value, _ := argument(args, key)
	typed, ok := value.(T)
	return typed, ok
}
