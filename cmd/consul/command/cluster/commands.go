// Package cluster implements the commands that manage a running agent and its gossip pool, such as `consul members`, `join`,
// `leave` and `keyring`. Most exist in Consul 0.x and 1.x, so they embed rpcOrHTTPCommand, which uses either the RPC on
// port 8400 or the HTTP API.
package cluster

import "github.com/actor-consul/consul/cmd/consul/cli"

// Commands lists the commands of this package.
var Commands = cli.Table{
	"actors":         newActorsCommand,
	"actors restart": newActorsRestartCommand,
	"actors trace":   newActorsTraceCommand,
	"force-leave":    newForceLeaveCommand,
	"health":         newHealthCommand,
	"info":           newInfoCommand,
	"join":           newJoinCommand,
	"keygen":         newKeygenCommand,
	"keyring":        newKeyringCommand,
	"leave":          newLeaveCommand,
	"members":        newMembersCommand,
	"monitor":        newMonitorCommand,
	"reload":         newReloadCommand,
	"rtt":            newRTTCommand,
	"status":         newStatusCommand,
}
