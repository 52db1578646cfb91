package raft

import (
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/actors/lib/util/durable"
	"github.com/actor-consul/consul/messages"
)

// writeError converts the library's error about a log entry to an error of the agent.
// The library reports ErrRaftShutdown for committed entries, too, so the result is
// unknown then.
func writeError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return messages.ErrNotLeader
	case errors.Is(err, raft.ErrLeadershipLost), errors.Is(err, raft.ErrRaftShutdown):
		return messages.ErrLeadershipLost
	case errors.Is(err, raft.ErrEnqueueTimeout):
		return messages.ErrOverloaded
	default:
		return err
	}
}

// entryError is writeError for an entry that this server has accepted.
func (c Config) entryError(err error) error {
	if errors.Is(err, messages.ErrLogUnwritable) { // followers may have received the entry
		return fmt.Errorf("%w; this write may still take effect", c.withDiskRemedy(err))
	}
	return writeError(err)
}

// withDiskRemedy names the server in a disk error, because the client may be connected to another one.
func (c Config) withDiskRemedy(err error) error {
	return fmt.Errorf("%w; on the server at %s, %s", err, c.Advertise, durable.Remedy(err))
}

// readError converts the library's error about a request that changes no data. Such a
// request can be sent again, to any server.
func readError(err error) error {
	switch {
	case errors.Is(err, raft.ErrLeadershipLost):
		return messages.ErrNotLeader
	case errors.Is(err, raft.ErrRaftShutdown):
		return messages.ErrLeaving
	default:
		return writeError(err)
	}
}
