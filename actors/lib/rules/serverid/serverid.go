// Package serverid checks that the server at an address is the expected one. A wiped or replaced server can reuse an address.
package serverid

import (
	"context"
	"errors"
	"fmt"

	"github.com/actor-consul/consul/messages/wire"
)

// Server identifies a server by its cluster ID and node ID.
type Server struct{ Cluster, ID string }

// WrongNodeText identifies an error of Check, which arrives as text if the receiver of a Raft message has noticed.
const WrongNodeText = "the server at this address has the node ID"

// Check returns an error if found is a different server. An empty field of s matches any value.
func (s Server) Check(found Server) error {
	switch {
	case s.ID != "" && s.ID != found.ID:
		return fmt.Errorf("%s %s instead of %s", WrongNodeText, found.ID, s.ID)
	case s.CrossesClusters(found):
		return fmt.Errorf("the server at this address belongs to the cluster %s instead of %s", found.Cluster, s.Cluster)
	}
	return nil
}

// CrossesClusters reports whether both servers have a cluster ID, and the IDs differ.
func (s Server) CrossesClusters(other Server) bool {
	return s.Cluster != "" && other.Cluster != "" && s.Cluster != other.Cluster
}

// Stats requests the Raft stats at an address, and returns an error if they describe a different server. Consul and releases up to
// 0.5.0 do not describe themselves, so their stats are accepted. It blocks.
func (s Server) Stats(ctx context.Context, address string, request func(context.Context, string) (*wire.RaftStats, error)) (*wire.RaftStats, error) {
	stats, err := request(ctx, address)
	switch {
	case err != nil:
	case stats.LastContact == "":
		err = errors.New("the server is starting or stopping")
	case stats.Self != nil:
		err = s.Check(Server{stats.Self.Cluster, stats.Self.ID})
	}
	if err != nil {
		return nil, err
	}
	return stats, nil
}
