// Package operator implements `consul operator`.
package operator

import "github.com/actor-consul/consul/cmd/consul/cli"

// Commands lists the commands of this package.
var Commands = cli.Table{
	"operator":                      newOperatorCommand,
	"operator autopilot":            newOperatorAutopilotCommand,
	"operator autopilot get-config": newAutopilotGetCommand,
	"operator autopilot set-config": newAutopilotSetCommand,
	"operator autopilot state":      newAutopilotStateCommand,
	"operator feature":              newOperatorFeatureCommand,
	"operator feature get":          newFeatureGetCommand,
	"operator feature list":         newFeatureListCommand,
	"operator feature set":          newFeatureSetCommand,
	"operator migrate":              newOperatorMigrateCommand,
	"operator migrate check":        newMigrateCheckCommand,
	"operator migrate rehearse":     newMigrateRehearseCommand,
	"operator ok-to-stop":           newOKToStopCommand,
	"operator raft":                 newOperatorRaftCommand,
	"operator raft list-peers":      newListPeersCommand,
	"operator raft recover":         newRecoverCommand,
	"operator raft remove-peer":     newRemovePeerCommand,
	"operator raft transfer-leader": newTransferLeaderCommand,
	"operator top":                  newTopCommand,
	"operator usage":                newOperatorUsageCommand,
	"operator usage instances":      newUsageInstancesCommand,
}
