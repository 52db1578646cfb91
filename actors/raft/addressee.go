package raft

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/actors/lib/pki/agentca"
	"github.com/actor-consul/consul/actors/lib/rules/serverid"
	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/messages/wire"
)

// The library sends a message to an address, and counts the response for whichever server the peer set has there. A server that has
// lost its disk would then vote for its predecessor. So a request names its addressee, and a response must come from that server.
//
// The addressee travels in the field that held the sender's address before RPCHeader did. The library ignores that field, also in
// Consul and in earlier releases. They do not check the addressee, but their responses name the sender.

const addresseePrefix = "for "

// addressee encodes the addressee of a request to the server with an ID.
func (n *node) addressee(id raft.ServerID) []byte {
	return []byte(addresseePrefix + n.clusterID() + "/" + string(id))
}

// decodeAddressee returns the zero value for a request from Consul or an earlier release.
func decodeAddressee(field []byte) (to serverid.Server) {
	if text, named := strings.CutPrefix(string(field), addresseePrefix); named {
		to.Cluster, to.ID, _ = strings.Cut(text, "/")
	}
	return to
}

func isWrongServer(err error) bool { return strings.Contains(err.Error(), serverid.WrongNodeText) }

// isRecoveredAt reports whether err is a voter's own response to a lost server; see rejectLost.
func isRecoveredAt(voter serverid.Server, err error) bool {
	ids, recovered := strings.CutPrefix(err.Error(), recoveredText)
	cluster, id, _ := strings.Cut(ids, "/")
	return recovered && voter.Check(serverid.Server{Cluster: cluster, ID: id}) == nil
}

// routeSeparator joins a node ID and an address. The library pools connections by that string, so each one belongs to one node ID.
const routeSeparator = " at "

// call sends a request to the server with an ID. target is its address in the peer set.
func (e *electorate) call(id raft.ServerID, target raft.ServerAddress, term uint64, resp raft.WithRPCHeader, send func(raft.ServerAddress) error) error {
	address := e.contacts.begin(string(id), string(target), term)
	err := send(raft.ServerAddress(string(id) + routeSeparator + address))
	if from := string(resp.GetRPCHeader().ID); err == nil && from != "" {
		err = serverid.Server{ID: string(id)}.Check(serverid.Server{ID: from})
	}
	e.contacts.finish(string(id), address, err)
	if errors.As(err, new(certificateError)) && e.node.raft.State() == raft.Leader {
		// The server there must still learn that its address is taken; see yieldTo. A request for term 0 has no other effect.
		claim := &raft.AppendEntriesRequest{RPCHeader: e.node.header()}
		claim.Leader = e.node.addressee(id) //nolint:staticcheck // see the top of the file
		_ = e.NetworkTransport.AppendEntries("", raft.ServerAddress(routeSeparator+address), claim, new(raft.AppendEntriesResponse))
	}
	return err
}

type certificateError struct{ error }

// checkCertificate returns an error if the peer's certificate names a different node ID. Only a secure cluster's certificates name one.
func checkCertificate(conn net.Conn, id string) error {
	secured, ok := conn.(*tls.Conn)
	if !ok {
		return nil
	}
	certs := secured.ConnectionState().PeerCertificates
	if len(certs) == 0 {
		return nil
	}
	named := agentca.NodeID(certs[0])
	if err := (serverid.Server{ID: id}).Check(serverid.Server{ID: named}); named != "" && err != nil {
		return certificateError{err}
	}
	return nil
}

// RequestVote implements raft.Transport. It repeats a failed request while the election lasts, because a voter whose disk was too slow
// for the first request has saved its vote by the next.
func (e *electorate) RequestVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	for {
		err := e.requestVoteOnce(id, target, args, resp)
		if err == nil {
			return nil
		}
		running := wallclock.Pause(e.node.stream.ctx, retryInterval)
		if !running || e.node.raft.State() != raft.Candidate || e.node.raft.CurrentTerm() != args.Term {
			return err
		}
	}
}

func (e *electorate) requestVoteOnce(id raft.ServerID, target raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	req := *args                         // the library shares args between its requests
	req.Candidate = e.node.addressee(id) //nolint:staticcheck // see the top of the file
	return e.call(id, target, args.Term, resp, func(route raft.ServerAddress) error {
		return e.NetworkTransport.RequestVote(id, route, &req, resp)
	})
}

// InstallSnapshot implements raft.Transport. The response does not name its sender, so a server must respond to heartbeats first.
func (e *electorate) InstallSnapshot(id raft.ServerID, target raft.ServerAddress, args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	if silence, err := e.contacts.silence(string(id), args.Term); silence > 0 {
		return err
	}
	req := *args
	req.Leader = e.node.addressee(id)
	err := e.call(id, target, args.Term, resp, func(route raft.ServerAddress) error {
		return e.NetworkTransport.InstallSnapshot(id, route, &req, resp, data)
	})
	if err != nil && wire.RemoteError(err.Error()).Is(errOlderSnapshot) {
		e.node.snapshotFor(id)
	}
	return err
}

// TimeoutNow implements raft.Transport. The library starts no other transfer until it returns, so it does not wait for a hung server.
func (e *electorate) TimeoutNow(id raft.ServerID, target raft.ServerAddress, args *raft.TimeoutNowRequest, _ *raft.TimeoutNowResponse) error {
	var resp raft.TimeoutNowResponse
	var err error
	send := func(route raft.ServerAddress) error { return e.NetworkTransport.TimeoutNow(id, route, args, &resp) }
	term := e.node.raft.CurrentTerm()
	if !within(e.node.electionTimeout(), func() { err = e.call(id, target, term, &resp, send) }) {
		return errSilent
	}
	return err
}
