package host

import (
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// diskLevel is a threshold for free space and free inodes. It applies only below both the amount and the share, so that neither a
// large disk nor a small one raises a false alarm.
type diskLevel struct {
	cause                statusrpc.Cause
	bytes, inodes, share float64
	text                 string
}

// diskLevels is ordered by severity. 64 MiB is the default size of a Raft log segment.
var diskLevels = []diskLevel{
	{condition.DiskFull, 64 << 20, 16, 0.02, "has run out of "},
	{condition.DiskLow, 1 << 30, 1000, 0.10, "is running out of "},
}

// recoveryMargin raises the threshold of a reported condition, so that it does not flap.
const recoveryMargin = 1.25

// condition returns what is wrong with the disk, or no cause. File systems without a limit report a total of 0.
func (d *disk) condition(previous statusrpc.Cause) statusrpc.Condition {
	if d.readOnly {
		return statusrpc.Condition{Cause: condition.DataDirUnusable, Detail: "the file system is read-only"}
	}
	for _, l := range diskLevels {
		margin := 1.0
		if l.cause == previous {
			margin = recoveryMargin
		}
		switch {
		case d.available < margin*min(l.bytes, l.share*d.size):
			return statusrpc.Condition{Cause: l.cause, Detail: "the file system " + l.text + "space"}
		case d.inodes > 0 && d.inodes-d.inodesUsed < margin*min(l.inodes, l.share*d.inodes):
			return statusrpc.Condition{Cause: l.cause, Detail: "the file system " + l.text + "inodes"}
		}
	}
	return statusrpc.Condition{}
}
