// Package kv implements `consul kv`.
package kv

import "github.com/actor-consul/consul/cmd/consul/cli"

// Commands lists the commands of this package.
var Commands = cli.Table{
	"kv":         newKVCommand,
	"kv delete":  newKVDeleteCommand,
	"kv export":  newKVExportCommand,
	"kv get":     newKVGetCommand,
	"kv history": newKVHistoryCommand,
	"kv import":  newKVImportCommand,
	"kv put":     newKVPutCommand,
}
