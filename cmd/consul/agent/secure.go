package agent

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/actors/lib/util/platform"
	"github.com/actor-consul/consul/cmd/consul/config"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/credentialrpc"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/supervisor"
)

const (
	// joinTimeout limits a join request to one server, which may be waiting for an election.
	joinTimeout = 10 * time.Second
	// maxJoinDelay limits the backoff between join attempts.
	maxJoinDelay = 5 * time.Second
)

// loadCredentials returns the credentials in the data directory, or nil. It fails if the agent must not start with them.
func loadCredentials(rt *config.Runtime) (c *enroll.Credentials, err error) {
	if rt.DataDir != "" {
		c, err = enroll.Load(rt.DataDir)
	}
	switch {
	case c == nil:
		return nil, err
	case c.Removed && !startsAgain(rt, c):
		return nil, fmt.Errorf("the node %s was removed from its cluster; to join again, empty the data directory %s, "+
			"and pass a token from `consul join-token create` (with -server or -ephemeral for such a node) in -join-token-file", c.Node, rt.DataDir)
	case rt.Secure:
		return c, nil
	case c.Joined():
		return nil, fmt.Errorf("the data directory %s belongs to a secure cluster; add -secure, or use a different -data-dir", rt.DataDir)
	default:
		return nil, fmt.Errorf("this agent has started to join a secure cluster; add -join-token-file to finish, or delete %s", credentialsPath(rt))
	}
}

func credentialsPath(rt *config.Runtime) string {
	return filepath.Join(rt.DataDir, enroll.CredentialsFile)
}

// enroll completes a secure agent's credentials and configuration. c holds the stored credentials, if there are any. The agent may be
// killed after any step, and the next start continues.
func (in *loaded) enroll(c *enroll.Credentials, w waiter) (err error) {
	if startsAgain(in.rt, c) {
		w.ui.Output("==> The data directory was used by the ephemeral node " + c.Node + "; this agent joins as a new node.")
		if err := in.files.replaceNodeID(in.rt.NodeID); err != nil {
			return err
		}
		c = nil
	}
	if c == nil {
		c = enroll.New(in.rt.NodeName, in.rt.Server)
	}
	in.seeds = newSeeds(in.rt)
	in.secure = &supervisor.Secure{Agent: enrollAgent(in.rt, in.files.nodeID, in.seeds)}
	if !c.Joined() {
		c.Node, c.Server = in.rt.NodeName, in.rt.Server
		if in.rt.JoinTokenFile != "" {
			c, err = in.join(c, w)
		} else {
			err = in.found(c, w)
		}
	}
	if err != nil {
		return err
	}
	in.args.Enrollment = &config.Enrollment{
		Source: credentialsPath(in.rt), Node: c.Node, Datacenter: c.Datacenter, Domain: c.Domain, Server: c.Server,
		Founding: !c.Joined() && c.Founding == nil, MayExpect: c.Founding != nil,
		HasAgentToken: c.AgentToken != "", HasDNSToken: c.DNSToken != "", OtherServers: hasOtherServers(c), FailedTTL: c.FailedTTL,
	}
	if err := in.configure(); err != nil {
		return err
	}
	if isForeignToken(in.secure.Agent.TokenFile, c) {
		if c.Founding != nil {
			return errors.New("this server first started with the secrets of a different cluster; empty the data directory " + in.rt.DataDir)
		}
		in.warnings = append(in.warnings, config.Warning{Text: "this agent already belongs to a cluster, and does not know the join token's CA; " +
			"to join a different cluster, empty the data directory " + in.rt.DataDir})
	} else if staysPermanent(in.secure.Agent.TokenFile, c) {
		in.warnings = append(in.warnings, config.Warning{Text: "the join token is for ephemeral nodes, but this node has already enrolled " +
			"and stays permanent; to change that, run `consul credentials remove -keep-join-token " + c.Node + "`, " +
			"and empty the data directory " + in.rt.DataDir})
	}
	if c.Server {
		c, err = in.prepareServer(c)
	}
	in.secure.Credentials = c
	return err
}

// startsAgain reports whether an ephemeral node's credentials are discarded: it could not enroll again, or its data directory starts under
// a different name, as on a cloned machine.
func startsAgain(rt *config.Runtime, c *enroll.Credentials) bool {
	return c != nil && c.Ephemeral() && rt.JoinTokenFile != "" && (c.Lapsed != "" || !c.Removed && !identity.Equal(c.Node, rt.NodeName))
}

func hasOtherServers(c *enroll.Credentials) bool {
	return slices.ContainsFunc(c.Servers, func(s credentialrpc.ServerAddress) bool { return s.Node != c.Node })
}

func enrollAgent(rt *config.Runtime, nodeID string, seeds *seeds) enroll.Agent {
	source, _ := netip.ParseAddr(rt.BindAddr)                          // validated with the configuration
	tokenFile, _ := config.CredentialPath(rt.JoinTokenFile, os.Getenv) // only a join needs it, and reports the error
	return enroll.Agent{
		NodeID: nodeID, Address: rt.AdvertiseAddr, Names: certificateNames(rt), CertTTL: rt.AgentCA.CertTTL,
		TokenFile: tokenFile, ACLToken: rt.ACL.AgentToken, Dial: supervisor.DialToEnroll(source),
		Seeds: seeds.hosts, ServerPort: rt.Ports.Server,
	}
}

// join enrolls the agent with its join token, and saves the result. If the token holds a new cluster's secrets and no cluster is found, a
// server with bootstrap or bootstrap_expect takes those instead.
func (in *loaded) join(c *enroll.Credentials, w waiter) (joined *enroll.Credentials, err error) {
	rt := in.rt
	if rt.Server && hasRaftState(rt.DataDir) {
		return nil, fmt.Errorf("a server with Raft state cannot use a join token; to join as a new server, empty the data directory %s. "+
			"To keep its cluster, remove the join token, and %s", rt.DataDir, adoptRemedy)
	}
	if err := c.Save(rt.DataDir); err != nil {
		return nil, err
	}
	w.ui.Output("==> Joining the cluster with the token in " + rt.JoinTokenFile + "...")
	var token *enroll.Token
	started := time.Now()
	err = w.retry("Cannot join yet", maxJoinDelay, func(ctx context.Context) (final bool, err error) {
		first := token == nil
		if latest, err := in.readJoinToken(); err == nil {
			token = latest
		} else if errors.Is(err, platform.ErrProcessFiles) || errors.Is(err, platform.ErrSystemFiles) {
			return false, err
		} else if absent := errors.Is(err, enroll.ErrNoToken); !absent || token == nil { // a pipe can be read only once
			return !absent, err
		}
		if first {
			err = in.chooseAddressFor(token)
		}
		if err != nil {
			return true, err
		}
		joined, err = in.secure.Agent.Join(ctx, c, token, joinTimeout)
		switch {
		case enroll.IsFinal(err):
			return true, fmt.Errorf("cannot join the cluster: %w", err)
		case token.Initial != nil && mayCreate(rt, err, time.Since(started)):
			w.ui.Output("==> No running cluster was found, so this server helps to create one.")
			return true, c.FoundWith(token, time.Now())
		}
		return false, err
	})
	if err != nil || joined == nil {
		return c, err
	}
	if err := joined.Save(rt.DataDir); err != nil {
		return nil, err
	}
	return loadCredentials(rt) // an operator may have removed the node since an interrupted join
}

// readJoinToken reads the token, and checks the configuration against it. It returns enroll.ErrNoToken if the token may still appear.
func (in *loaded) readJoinToken() (*enroll.Token, error) {
	path, err := config.CredentialPath(in.rt.JoinTokenFile, os.Getenv)
	if err != nil {
		return nil, fmt.Errorf("cannot read the join token: %w", err)
	}
	t, err := enroll.ReadToken(path)
	if errors.Is(err, enroll.ErrNoToken) && path != in.rt.JoinTokenFile { // systemd copies credentials only when the unit starts
		return nil, fmt.Errorf("the systemd credential %s is missing or empty; "+
			"provide the output of `consul join-token create` with LoadCredential=, and restart the unit", filepath.Base(path))
	}
	if err != nil {
		return nil, err
	}
	args := in.args
	args.Enrollment = &config.Enrollment{
		Source: "the join token", Node: in.rt.NodeName, Datacenter: t.Datacenter, Domain: t.Domain, Server: in.rt.Server,
	}
	_, _, err = config.Load(args)
	return t, err
}

// isForeignToken reports whether a file holds a new join token with an unknown CA. That is not an error, because the agent may have
// missed a rotation.
func isForeignToken(path string, c *enroll.Credentials) bool {
	t := peekToken(path)
	return t != nil && t.ID != c.SeenToken && !c.KnowsCA(t)
}

// staysPermanent reports whether a permanent client agent has a join token for ephemeral nodes.
func staysPermanent(path string, c *enroll.Credentials) bool {
	t := peekToken(path)
	return t != nil && t.Ephemeral && !c.Ephemeral() && !c.Server
}

// peekToken returns the join token in a regular file, or nil. Reading a pipe would block, or consume the token.
func peekToken(path string) *enroll.Token {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() {
		return nil
	}
	t, _ := enroll.ReadToken(path) // only a join needs it, and reports the error
	return t
}

// savedServers returns a retry_join source for the servers in the agent's credentials. It reads them for each attempt, because servers
// are replaced while the agent runs.
func savedServers(dataDir string) messages.AgentSource {
	return messages.AgentSource{Name: enroll.CredentialsFile, Find: func(context.Context) (addresses []string, err error) {
		c, err := enroll.Load(dataDir)
		if c == nil {
			return nil, err
		}
		for _, s := range c.Servers {
			addresses = append(addresses, s.Gossip)
		}
		return addresses, nil
	}}
}
